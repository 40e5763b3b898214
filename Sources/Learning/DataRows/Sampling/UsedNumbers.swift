// Renumbers the features, users or items of a sample without gaps. All cores mark and look up numbers at once.

internal import Platform
internal import Synchronization

/// The numbers that a sample uses, with a bit for each possible number. Renumbering keeps their order.
struct UsedNumbers: ~Copyable {
    /// Marks numbers during `init`. Several threads may use it at once.
    @safe struct Marker {
        fileprivate let words: UnsafeMutablePointer<Atomic<UInt64>>

        @inline(__always) func mark(_ number: UInt32) {
            let word = Int(number >> 6)
            let bit = UInt64(1) &<< (number & 63)
            // Relaxed ordering suffices: the bits are read only after the loop has ended. Loading first avoids repeated
            // writes to the cache line of a frequent number.
            if unsafe words[word].load(ordering: .relaxed) & bit == 0 {
                unsafe words[word].bitwiseOr(bit, ordering: .relaxed)
            }
        }
    }

    private static let wordsPerBlock = 1 << 14

    private let words: PageBuffer<UInt64>
    /// For each word of the bit set, the number of set bits in all earlier words.
    private let usedBefore: PageBuffer<UInt32>
    /// How many numbers are used.
    let count: Int

    /// `markAll` marks the used numbers, which are below `limit`.
    init(below limit: Int, _ markAll: (Marker) -> Void) throws(InputError) {
        let wordCount = limit / 64 + 1
        let length = Self.wordsPerBlock
        let words = try PageBuffer<UInt64>(count: wordCount)
        let usedBefore = try PageBuffer<UInt32>(count: wordCount)
        let bits = unsafe words.pointer
        let sums = unsafe usedBefore.pointer
        markAll(unsafe Marker(words: UnsafeMutableRawPointer(bits).assumingMemoryBound(to: Atomic<UInt64>.self)))
        // A parallel prefix sum: count the bits of each block of words, and then sum within the blocks.
        let counts = Blocks.map(of: wordCount, length: length) { block in
            block.reduce(0) { unsafe $0 + bits[$1].nonzeroBitCount }
        }
        Blocks.forEach(of: wordCount, length: length) { block in
            var sum = counts[..<(block.lowerBound / length)].reduce(0, +)
            for word in block {
                unsafe sums[word] = UInt32(truncatingIfNeeded: sum)
                unsafe sum += bits[word].nonzeroBitCount
            }
        }
        self.words = words
        self.usedBefore = usedBefore
        count = counts.reduce(0, +)
    }

    /// The new number of a used `number`: how many smaller numbers are used.
    @inline(__always) subscript(number: UInt32) -> UInt32 {
        let word = Int(number >> 6)
        let lowerBits = unsafe words.pointer[word] & ((UInt64(1) &<< (number & 63)) &- 1)
        return unsafe usedBefore.pointer[word] &+ UInt32(truncatingIfNeeded: lowerBits.nonzeroBitCount)
    }
}
