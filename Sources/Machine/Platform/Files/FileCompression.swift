// Recognises compressed files by their first bytes or their names.

/// The supported compression formats. The raw value is the usual file extension.
package enum FileCompression: String, CaseIterable {
    case gzip = ".gz"
    case bzip2 = ".bz2"
    case xz = ".xz"
    case zstd = ".zst"

    /// The number of leading bytes that are needed to recognise a format.
    package static let headBytes = 10

    /// The compression of a file with these first bytes; nil if there is none.
    package init?(head: [UInt8]) {
        guard let compression = Self.allCases.first(where: { $0.hasMagicNumber(in: head) }) else { return nil }
        self = compression
    }

    /// The format that the extension of this file name indicates; nil if there is none.
    package init?(name: String) {
        guard let compression = Self.allCases.first(where: { name.hasSuffix($0.rawValue) }) else { return nil }
        self = compression
    }

    /// `name` without its compression extensions.
    package static func stem(of name: String) -> String {
        Self(name: name).map { stem(of: String(name.dropLast($0.rawValue.count))) } ?? name
    }

    /// The program that unpacks such a file.
    var unpacker: String {
        switch self {
        case .gzip: "gunzip"
        case .bzip2: "bunzip2"
        case .xz: "unxz"
        case .zstd: "unzstd"
        }
    }

    /// Whether `head` starts with the magic number of this format.
    private func hasMagicNumber(in head: [UInt8]) -> Bool {
        switch self {
        case .gzip: return head.starts(with: [0x1F, 0x8B])
        case .bzip2:
            // A text file may also begin with "BZh" and a digit. So this also checks the magic number of the first
            // block, or that of the stream's end if the file is empty.
            guard head.starts(with: [0x42, 0x5A, 0x68]), head.count > 3, (0x31...0x39).contains(head[3]) else {
                return false
            }
            let blockMagic: [UInt8] = [0x31, 0x41, 0x59, 0x26, 0x53, 0x59]
            let endMagic: [UInt8] = [0x17, 0x72, 0x45, 0x38, 0x50, 0x90]
            let rest = head.dropFirst(4)  // a short file need only match as far as it goes
            return [blockMagic, endMagic].contains { rest.starts(with: $0.prefix(rest.count)) }
        case .xz: return head.starts(with: [0xFD, 0x37, 0x7A, 0x58, 0x5A, 0x00])
        case .zstd: return head.starts(with: [0x28, 0xB5, 0x2F, 0xFD])
        }
    }
}
