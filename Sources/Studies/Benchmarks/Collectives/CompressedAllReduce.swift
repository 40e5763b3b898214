// Performs AllReduce with a codec, and measures the error of its result. Each worker's thread has instances of its own.

import Collectives
import Compression
import Messaging
import Platform

/// Averages the workers' compressed vectors.
final class CompressedAllReduce: TimedCollective {
    private var average: CompressedAverage
    private let makeAverage: () throws -> CompressedAverage
    private let communicator: Communicator
    private let vector: Vector
    private let spare: Vector
    private let input: SampleGradient

    /// `spare` is as long as `vector`. `makeAverage` returns a new instance, which remembers no earlier step.
    init(
        _ average: CompressedAverage, input: SampleGradient, _ communicator: Communicator, vector: Vector,
        spare: Vector,
        makeAverage: @escaping () throws -> CompressedAverage
    ) {
        self.makeAverage = makeAverage
        self.average = average
        self.communicator = communicator
        self.vector = vector
        self.spare = spare
        self.input = input
    }

    var coded: CodedMessages? { average }

    func prepare(iteration: Int) { input.fill(vector, iteration: iteration) }

    func perform(from start: Double, iteration: Int) throws -> Double {
        try unsafe average.average(vector.floats, step: UInt64(iteration), over: communicator)
        return communicator.now
    }

    /// Counts the elements that are not finite or that differ from rank 0's result.
    func check() throws -> CollectiveCheck {
        prepare(iteration: 0)
        average = try makeAverage()
        let error = try average.errorOfFirstStep(vector, spare: spare, over: communicator)
        let vector = unsafe vector.floats
        let spare = unsafe spare.floats
        _ = unsafe spare.update(fromContentsOf: vector)
        try unsafe communicator.broadcast(spare)
        // Skip the comparison on a dedicated server. The server keeps the mean as it was before being compressed for
        // the workers, so its vector differs from theirs.
        let isServer = communicator.rank == average.workers
        if isServer { return CollectiveCheck(wrong: 0) }
        let wrong = (0..<vector.count).count { i in unsafe !vector[i].isFinite || vector[i] != spare[i] }
        return CollectiveCheck(wrong: wrong, relativeSquaredError: error)
    }
}
