// Finds the nonzeros that workers with sparse gradients would send.

package import Collectives
import Kernels

extension CodecInput {
    private static let mostSampledGradients = 32
    /// Of a gradient with more nonzeros, evenly spaced elements stand for their neighbours.
    private static let mostSampledNonzeros = 1 << 14

    /// The gradients of all workers, if only one of them is known.
    package init(ofOneWorker values: [Float], path: String) {
        self = Self.isSparse(values) ? .oneOfSparse(values, path: path) : .recorded(values, path: path)
    }

    /// A dense model has many zeros too, behind inactive units, but training sends it whole.
    private static func isSparse(_ values: [Float]) -> Bool { 4 * values.count { $0 != 0 } <= values.count }

    /// The sparse gradient of another worker: frequent features keep their places, and rare ones move.
    ///
    /// Each nonzero has K places, which the workers take in turn, with P(K >= k) = 1 / sqrt(k). So N workers together
    /// have about 2 sqrt(N) - 1 times the nonzeros of one, much as with words in texts (Heaps' law).
    static func varied(_ values: [Float], for rank: Int) -> [Float] {
        var varied = [Float](repeating: 0, count: values.count)
        var stream = RandomStream(seed: 1)
        for index in values.indices where values[index] != 0 {
            let rarity = 1 + Int(stream.next(upperBound: 1 << 16))
            let turn = rank % ((1 << 32) / (rarity * rarity))
            let stride = Int(stream.next(upperBound: UInt64(values.count)))
            varied[(index + turn * stride) % values.count] += values[index]
        }
        return varied
    }

    /// The nonzeros of the real gradients of N `workers`; nil unless the first of them is sparse.
    package func listSample(workers: Int) throws -> ListSample? {
        guard let count = recordedCount else { return nil }
        let sources = Set((0..<workers).map(source)).count
        var spacing = 0
        var pieces: [[Range<Int>]] = []
        for rank in 0..<min(sources, Self.mostSampledGradients) {
            let values = try gradient(count: count, seed: 1, rank: rank).numbers
            if rank == 0 {
                guard Self.isSparse(values) else { return nil }
                // An odd spacing does not keep to one column of a table.
                spacing = (values.count { $0 != 0 } / Self.mostSampledNonzeros) | 1
            }
            let nonzeros = stride(from: 0, to: count, by: spacing).filter { values[$0] != 0 }
            pieces.append(nonzeros.map { $0..<min(count, $0 + spacing) })
        }
        return ListSample(count: count, pieces: pieces, population: Double(sources))
    }
}
