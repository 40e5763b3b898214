// Holds the workers of `relaxed bench codecs` and their vectors. The main thread uses this code.

package import Datasets
package import Platform

/// One worker's vectors, on that worker's memory node. All codecs of a benchmark run use the same vectors.
final class CodecArena: Sendable {
    /// The number of different offsets in the input at which a timed vector can start. The offsets are `windowStep`
    /// elements apart. If every call encoded the same vector, the processor would learn to predict the codec's
    /// branches.
    static let windows = 16
    static let windowStep = 64
    /// The extra elements at the end of the input, so that the longest vector fits at every offset.
    static let margin = windows * windowStep

    let input: PageBuffer<Float>
    let target: PageBuffer<Float>
    /// A second result vector, for measuring the codec's errors. Only worker 0 measures them, so this buffer is empty
    /// on the other workers.
    let other: PageBuffer<Float>

    /// Allocates vectors of up to `count` elements. Call this on the worker's own thread, so that the vectors lie on
    /// that worker's memory node.
    init(count: Int, rank: Int) throws(InputError) {
        input = try PageBuffer(count: count + Self.margin, hugePages: true)
        target = try PageBuffer(count: count, hugePages: true)
        other = try PageBuffer(count: rank == 0 ? count : 0, hugePages: true)
        unsafe input.pointer.update(repeating: 0, count: input.count)
    }
}

/// Workers that measure codecs. Each has its own copy of the same input.
package struct CodecBench: Sendable {
    private let team: WorkerTeam
    private let arenas: [CodecArena]

    /// The memory that a worker needs, in vectors: the input, two results, a message, and the codec's buffers.
    package static let vectorsPerWorker = 6

    /// Makes room for vectors of up to `count` elements.
    package init(count: Int, team: WorkerTeam) throws {
        self.team = team
        arenas = try Self.onWorkers(of: team) { try CodecArena(count: count, rank: $0) }
    }

    /// Fills the workers' input vectors from `input`. All later measurements use these vectors, at every size.
    package func load(_ input: CodecInput, seed: UInt64) {
        let count = arenas[0].input.count
        unsafe input.fill(arenas[0].input.pointer, count: count, seed: seed)
        share(count)
    }

    /// Loads a tensor of floats as the input of the following sweeps. The tensor must have at least one element.
    ///
    /// If an element is not finite, this returns an error that names the element, and the input is unusable.
    package func load(_ tensor: StoredTensor, from file: TensorFile) throws -> InputError? {
        let (input, count) = (unsafe arenas[0].input.pointer, tensor.count)
        var values = unsafe MutableSpan(_unsafeStart: input, count: count)
        if let fault = try file.convert(tensor, into: &values) { return fault }
        for i in 0..<CodecArena.margin { unsafe input[count + i] = input[i] }
        share(count + CodecArena.margin)
        return nil
    }

    package func run(_ sweep: CodecSweep) throws -> CodecSweep.Outcome {
        let lockstep = Lockstep(count: team.count)
        return try Self.onWorkers(of: team) { rank -> CodecSweep.Outcome? in
            try sweep.run(on: arenas[rank], rank: rank, in: lockstep)
        }[0]!
    }

    /// Copies the first `count` elements of worker 0's input to the other workers.
    private func share(_ count: Int) {
        team.run { rank in
            if rank > 0 { unsafe arenas[rank].input.pointer.update(from: arenas[0].input.pointer, count: count) }
        }
    }

    /// Runs `body` on every worker, and returns the results by rank.
    private static func onWorkers<Value: Sendable>(of team: WorkerTeam, _ body: @Sendable (Int) throws -> Value) throws
        -> [Value]
    {
        let results = Locked([Result<Value, any Error>?](repeating: nil, count: team.count))
        team.run { rank in
            let result = Result { try body(rank) }
            results.withLock { $0[rank] = result }
        }
        return try results.withLock { $0 }.map { try $0!.get() }
    }
}
