/// The sizes of a vector's consecutive chunks, in megabytes of 10^6 bytes.
package struct VectorChunks: Sendable {
    /// Number of chunks.
    let count: Int
    /// The size of all chunks together.
    package let megabytes: Double
    /// Where each chunk begins and where the last ends, in bytes; nil for equal chunks.
    private let byteOffsets: [Int]?
    /// For lists of nonzeros: the size of some chunks in the sum of `terms` vectors that `sender` has.
    private var ofLists: (@Sendable (_ chunks: Range<Int>, _ sender: Int, _ terms: Int) -> Double)?

    var areLists: Bool { ofLists != nil }

    /// Chunks that grow with each vector that is added to them. `leastMegabytes` gives the formulas a lower bound.
    package init(
        count: Int, leastMegabytes: Double, ofLists: @escaping @Sendable (Range<Int>, Int, Int) -> Double
    ) {
        self.init(megabytes: leastMegabytes, count: count)
        self.ofLists = ofLists
    }

    /// `count` equal chunks of a vector of `megabytes`, as the closed forms assume.
    package init(megabytes: Double, count: Int) {
        precondition(count >= 1, "\(count) chunks")
        self.count = count
        self.megabytes = megabytes
        byteOffsets = nil
    }

    /// Chunks of the given sizes.
    package init(byteCounts: [Int]) {
        count = byteCounts.count
        var offsets = [0]
        for byteCount in byteCounts { offsets.append(offsets[offsets.count - 1] + byteCount) }
        byteOffsets = offsets
        megabytes = Double(offsets[count]) / 1e6
    }

    /// Chunks of a vector as collectives divide it: chunk r has the elements
    /// `elements * r / count ..< elements * (r + 1) / count`.
    package init(elements: Int, bytesPerElement: Int = 4, count: Int) {
        func start(of chunk: Int) -> Int { elements * chunk / count }
        self.init(byteCounts: (0..<count).map { (start(of: $0 + 1) - start(of: $0)) * bytesPerElement })
    }

    /// The size of neighbouring chunks that are sent as one message, which holds the sum of `terms` vectors. The range
    /// may wrap around after the last chunk.
    package func megabytes(of range: Range<Int>, from sender: Int, terms: Int) -> Double {
        if byteOffsets == nil && ofLists == nil { return megabytes * Double(range.count) / Double(count) }
        guard range.upperBound <= count else {
            return megabytes(of: range.lowerBound..<count, from: sender, terms: terms)
                + megabytes(of: 0..<range.upperBound - count, from: sender, terms: terms)
        }
        guard let byteOffsets else { return ofLists!(range, sender, terms) }
        return Double(byteOffsets[range.upperBound] - byteOffsets[range.lowerBound]) / 1e6
    }
}
