// Makes the vectors that the benchmarks encode. They are random or read from a file.

import Collectives
import Compression
import Kernels
import Platform

/// The kind of vector that `--input` names.
package enum CodecInput: Sendable {
    /// 1e-3 times Student's t with 3 degrees of freedom, which has a finite variance but no fourth moment.
    case heavyTailed
    /// Standard normal.
    case normal
    /// One element in a hundred is standard normal; the others are 0.
    case sparse
    /// The numbers of a file, repeated as often as needed. Each further copy begins at a random place, because equal
    /// copies would make a matrix of low rank.
    case recorded([Float], path: String)
    /// One worker's sparse gradient, from which those of the others are made: see `varied`.
    case oneOfSparse([Float], path: String)
    /// Files of `count` numbers, which the workers of a collective take in turn. `read` returns the numbers of one file.
    case byWorker(count: Int, paths: [String], read: @Sendable (Int) throws -> [Float])

    private static let random = [Self.heavyTailed, .normal, .sparse]
    /// The names of the random vectors.
    package static var names: [String] { random.map(\.name) }

    /// The random vector with this name; nil if there is none.
    package init?(named name: String) {
        guard let found = Self.random.first(where: { $0.name == name }) else { return nil }
        self = found
    }

    package var name: String {
        switch self {
        case .heavyTailed: "heavy-tailed"
        case .normal: "normal"
        case .sparse: "sparse"
        case .recorded(_, let path), .oneOfSparse(_, let path): path
        case .byWorker(_, let paths, _): paths.joined(separator: ",")
        }
    }

    /// The number of elements in the file; nil for random vectors.
    package var recordedCount: Int? {
        switch self {
        case .recorded(let values, _), .oneOfSparse(let values, _): values.count
        case .byWorker(let count, _, _): count
        case .heavyTailed, .normal, .sparse: nil
        }
    }

    /// Whether all workers have the same gradient.
    package var isShared: Bool { if case .recorded = self { true } else { false } }

    /// The first rank that has the same gradient as `rank`.
    func source(of rank: Int) -> Int {
        if case .byWorker(_, let paths, _) = self { return rank % paths.count }
        return isShared ? 0 : rank
    }

    /// Writes the elements in `range`. `stream` must have made the elements before them.
    func fill(_ vector: UnsafeMutablePointer<Float>, _ range: Range<Int>, from stream: inout RandomStream) {
        switch self {
        case .heavyTailed:
            for i in range { unsafe vector[i] = Float(1e-3 * stream.nextStudentT()) }
        case .normal:
            for i in range { unsafe vector[i] = Float(stream.nextNormal()) }
        case .sparse:
            for i in range { unsafe vector[i] = stream.next(upperBound: 100) == 0 ? Float(stream.nextNormal()) : 0 }
        case .byWorker, .oneOfSparse: preconditionFailure("only collectives have a gradient for each worker")
        case .recorded(let values, _):
            let firstCopy = range.lowerBound / values.count
            let lastCopy = (range.upperBound - 1) / values.count
            for copy in firstCopy...lastCopy {
                var shifts = RandomStream(seed: UInt64(copy))
                let shift = copy == 0 ? 0 : Int(shifts.next(upperBound: UInt64(values.count)))
                for i in range.clamped(to: copy * values.count..<(copy + 1) * values.count) {
                    unsafe vector[i] = values[(i + shift) % values.count]
                }
            }
        }
    }

    /// One worker's gradient of `count` floats. Workers get different random numbers.
    func gradient(count: Int, seed: UInt64, rank: Int) throws -> SampleGradient {
        if case .recorded(let values, _) = self { return SampleGradient(real: values) }
        if case .oneOfSparse(let values, _) = self { return SampleGradient(real: Self.varied(values, for: rank)) }
        // A dedicated server ignores its gradient.
        if case .byWorker(_, let paths, let read) = self { return SampleGradient(real: try read(rank % paths.count)) }
        return SampleGradient(count: count) { randomNumbers(count: $0, seed: seed, rank: rank) }
    }

    /// The numbers of the first ranks, for the latest input and seed. To draw them anew for each codec would take half
    /// the time of a choice.
    private static let drawn = Locked((input: "", byRank: [Int: [Float]]()))
    private static let mostKeptRanks = 16

    private func randomNumbers(count: Int, seed: UInt64, rank: Int) -> [Float] {
        let input = "\(name) \(seed)"
        let known = Self.drawn.withLock { $0.input == input ? $0.byRank[rank] : nil }
        if let known, known.count >= count { return Array(known.prefix(count)) }
        // The factor keeps the streams of different seeds apart, for up to that many ranks.
        var stream = RandomStream(seed: seed &* 65_537 &+ UInt64(rank))
        var numbers = [Float](repeating: 0, count: count)
        unsafe numbers.withUnsafeMutableBufferPointer { unsafe fill($0.baseAddress!, 0..<count, from: &stream) }
        Self.drawn.withLock { drawn in
            if drawn.input != input { drawn = (input, [:]) }
            if rank < Self.mostKeptRanks { drawn.byRank[rank] = numbers }
        }
        return numbers
    }
}
