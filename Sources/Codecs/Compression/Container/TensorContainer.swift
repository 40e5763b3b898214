// Parses a container of encoded tensors, and decodes them.

package import Platform

/// The table of contents of a container, a self-describing format for encoded tensors.
///
/// An integer has 8 bytes, little-endian. A string is its length in bytes as an integer, then UTF-8.
///
/// | part | holds |
/// | --- | --- |
/// | start | the 8 bytes `RLXCODEC`, the version, the number of tensors |
/// | each tensor | name, type and codec as strings; the number of axes; their extents; payload length; payload |
/// | end | the CRC-32 of all earlier bytes, in 4 bytes |
///
/// The payload is the codec's message. If the codec's name is empty, the payload is the unencoded elements. If the last
/// entry has the type `JSON`, it holds the metadata.
package struct TensorContainer: Sendable {
    package struct Entry: Sendable, Equatable {
        package let name: String
        /// The type of the elements before they were encoded, as safetensors names it.
        package let type: String
        /// The codec with all its settings; nil if the elements are stored as they are.
        package let codec: String?
        package let shape: [Int]
        /// The byte range of the payload in the container.
        package let payload: Range<Int>

        /// The number of elements.
        package var count: Int { shape.reduce(1, *) }
    }

    package let entries: [Entry]
    /// The byte range of the metadata in the container; nil if it has none.
    package let metadata: Range<Int>?
    /// The container's name in errors.
    package let name: String

    static let magic = Array("RLXCODEC".utf8)
    package static let version = 1
    static let metadataType = "JSON"
    /// What an error says was expected, if the bytes are not a container.
    package static let expectedFile = "a file that relaxed codecs \(Setting("encode-file")) wrote"

    /// Lists the tensors of `bytes`. Throws if the bytes are not a container, or if they are cut off or damaged.
    /// Without `comparesChecksum`, some damage is not noticed.
    package init(parsing bytes: RawSpan, name: String, comparesChecksum: Bool = true) throws(InputError) {
        let head = (0..<min(8, bytes.byteCount)).map { bytes.littleEndian(at: $0, as: UInt8.self) }
        // A file that ends within the magic bytes passes this test, and is reported as cut off below.
        guard !head.isEmpty, Self.magic.starts(with: head) else {
            throw InputError(
                at: name, found: head.isEmpty ? "no bytes" : "another kind of file", expected: Self.expectedFile)
        }
        var reader = FieldReader(name: name)
        _ = try reader.skip(Self.magic.count, in: bytes)
        let version = try reader.integer(in: bytes)
        guard version == Self.version else {
            throw InputError(at: name, found: "format version \(version)", expected: "version \(Self.version)")
        }
        let count = try reader.integer(in: bytes)
        var entries: [Entry] = []
        while entries.count < count {
            reader.part = "tensor \(entries.count + 1) of \(count)"
            entries.append(try reader.entry(in: bytes))
        }
        reader.part = "the checksum"
        let checksumRange = try reader.skip(4, in: bytes)
        guard checksumRange.upperBound == bytes.byteCount else {
            throw reader.damageError("\(bytes.byteCount - checksumRange.upperBound) bytes after the end")
        }
        if comparesChecksum {
            var checksum = CRC32()
            checksum.add(bytes.extracting(first: checksumRange.lowerBound))
            guard checksum.value == bytes.littleEndian(at: checksumRange.lowerBound, as: UInt32.self) else {
                throw reader.damageError("a wrong checksum")
            }
        }
        let endsWithMetadata = entries.last?.type == Self.metadataType
        metadata = endsWithMetadata ? entries.removeLast().payload : nil
        self.entries = entries
        self.name = name
        try checkEntries(in: bytes)
    }

    /// Throws if the entries are inconsistent. A faulty writer can produce such a container with a valid checksum.
    private func checkEntries(in bytes: RawSpan) throws(InputError) {
        var names: Set<String> = []
        for entry in entries {
            guard names.insert(entry.name).inserted else {
                throw InputError(at: name, found: "two tensors \"\(entry.name)\"", expected: "each name once")
            }
            // The size in bytes must fit into an Int, even at 8 bytes per element. `multiplied` saturates.
            // Extents of 0 count as 1, so that the check also covers every partial product.
            guard entry.shape.reduce(1, { $0.multiplied(by: max(1, $1)) }) <= Int.max / 8 else {
                throw InputError(at: place(of: entry), found: "the shape \(entry.shape)", expected: "a smaller tensor")
            }
            guard entry.codec != nil else { continue }
            let encodedCount = try? CodecHeader.count(of: bytes.extracting(entry.payload))
            if encodedCount == entry.count { continue }
            throw InputError(
                at: place(of: entry), found: "a message that does not match the shape \(entry.shape)",
                expected: "a message of \(entry.count) floats")
        }
    }

    /// How error messages refer to a tensor.
    package func place(of entry: Entry) -> String { "\(name), tensor \"\(entry.name)\"" }

    /// Decodes a tensor that has a codec. `bytes` must be the container that was parsed, and `kinds` are the known
    /// codecs.
    package func decode(
        _ entry: Entry, from bytes: RawSpan, into values: inout MutableSpan<Float>,
        of kinds: [CodecKind] = CodecKind.builtIn
    ) throws(InputError) {
        let configuration = try CodecConfiguration(parsing: entry.codec ?? "", option: place(of: entry), of: kinds)
        let codec = try configuration.makeCodec(count: entry.count)
        do { try codec.decode(bytes.extracting(entry.payload), into: &values) } catch {
            throw InputError(at: place(of: entry) + ",", "\(error)")
        }
    }
}

extension TensorContainer {
    /// Throws unless there is exactly one tensor, which is empty or has a codec.
    package func onlyEntry() throws(InputError) -> Entry {
        guard entries.count == 1, let entry = entries.first else {
            throw InputError(at: name, found: "\(entries.count) tensors", expected: "one")
        }
        guard entry.codec != nil || entry.count == 0 else {
            throw InputError(at: name, found: "a tensor of \(entry.type) without a codec", expected: "encoded floats")
        }
        return entry
    }
}

/// Reads the fields of a container one after the other.
private struct FieldReader {
    let name: String
    /// The part that is being read, for errors.
    var part = "the header"
    private var position = 0

    init(name: String) { self.name = name }

    func damageError(_ found: String) -> InputError {
        InputError(at: name, found: found, expected: "a file that is neither cut off nor damaged")
    }

    /// Skips `count` bytes, and returns their range.
    mutating func skip(_ count: Int, in bytes: RawSpan) throws(InputError) -> Range<Int> {
        guard count <= bytes.byteCount - position else {
            throw damageError("the end after \(bytes.byteCount) bytes, within \(part)")
        }
        position += count
        return position - count..<position
    }

    mutating func integer(in bytes: RawSpan) throws(InputError) -> Int {
        Int(clamping: bytes.littleEndian(at: try skip(8, in: bytes).lowerBound, as: UInt64.self))
    }

    private mutating func text(in bytes: RawSpan) throws(InputError) -> String {
        let range = try skip(integer(in: bytes), in: bytes)
        let text = unsafe bytes.extracting(range).withUnsafeBytes { unsafe String(validating: $0, as: UTF8.self) }
        guard let text else { throw damageError("a text that is not UTF-8 in \(part)") }
        return text
    }

    mutating func entry(in bytes: RawSpan) throws(InputError) -> TensorContainer.Entry {
        let name = try text(in: bytes)
        let type = try text(in: bytes)
        let codec = try text(in: bytes)
        let extents = try skip(integer(in: bytes).multiplied(by: 8), in: bytes)
        let shape = stride(from: extents.lowerBound, to: extents.upperBound, by: 8).map {
            Int(clamping: bytes.littleEndian(at: $0, as: UInt64.self))
        }
        return TensorContainer.Entry(
            name: name, type: type, codec: codec.isEmpty ? nil : codec, shape: shape,
            payload: try skip(integer(in: bytes), in: bytes))
    }
}
