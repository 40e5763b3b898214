// Stores many names in one array of bytes. Long lists are built on all cores.

internal import Platform

/// A sequence of names, which may repeat.
@usableFromInline package struct NameList: Sendable, Equatable {
    /// The bytes of all names, one after another.
    private(set) var bytes: [UInt8] = []
    /// The offset in `bytes` at which each name ends.
    private var ends: [Int] = []

    /// Raw pointers to the names, which threads can share without reference counting.
    @usableFromInline @unsafe package struct Texts {
        @usableFromInline let bytes: UnsafeBufferPointer<UInt8>
        @usableFromInline let ends: UnsafeBufferPointer<Int>

        @inlinable @inline(__always) package subscript(k: Int) -> UnsafeBufferPointer<UInt8> {
            unsafe UnsafeBufferPointer(rebasing: bytes[(k == 0 ? 0 : ends[k - 1])..<ends[k]])
        }
    }

    package init() {}

    /// A list of `count` names. `write` appends name k to some bytes, and runs on several threads at once.
    package init(count: Int, _ write: (_ k: Int, _ bytes: inout [UInt8]) -> Void) {
        self.init(
            joining: Blocks.map(of: count, length: Blocks.shortLength) { block in
                var part = NameList()
                part.ends.reserveCapacity(block.count)
                for k in block {
                    write(k, &part.bytes)
                    part.ends.append(part.bytes.count)
                }
                return part
            })
    }

    package init(joining parts: [NameList]) {
        bytes = Blocks.concatenated(parts.map(\.bytes))
        ends = Blocks.concatenated(parts.map(\.ends))
        // The ends of each part count from its own first byte, so add the offset of that byte.
        let firstBytes = consecutiveRanges(parts.map(\.bytes.count)).map(\.lowerBound)
        let namesOfPart = consecutiveRanges(parts.map(\.count))
        unsafe ends.withUnsafeMutableBufferPointer { buffer in
            let ends = unsafe buffer
            Blocks.forEach(in: namesOfPart) { part in
                for k in namesOfPart[part] { unsafe ends[k] += firstBytes[part] }
            }
        }
    }

    package var count: Int { ends.count }

    /// The range of name k in `bytes`.
    func range(_ k: Int) -> Range<Int> { (k == 0 ? 0 : ends[k - 1])..<ends[k] }

    mutating func append(_ text: UnsafeBufferPointer<UInt8>) {
        unsafe bytes.append(contentsOf: text)
        ends.append(bytes.count)
    }

    package func withTexts<Result>(_ body: (Texts) -> Result) -> Result {
        unsafe bytes.withUnsafeBufferPointer { bytes in
            unsafe ends.withUnsafeBufferPointer { unsafe body(Texts(bytes: bytes, ends: $0)) }
        }
    }

    /// The names with these indices.
    package func selecting(_ indices: [Int]) -> NameList {
        unsafe withTexts { texts in
            NameList(count: indices.count) { k, name in unsafe name.append(contentsOf: texts[indices[k]]) }
        }
    }
}
