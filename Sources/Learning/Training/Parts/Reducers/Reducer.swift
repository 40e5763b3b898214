// Defines how the workers' vectors are combined into one. The coordinator's thread prepares a reducer, and the thread
// of each rank runs it.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// A way to combine one vector of each worker. `RunPlan.reducer` chooses it, so that an algorithm's loop is the same
/// for plain, compressed, robust and layerwise means.
protocol Reducer: Sendable {
    /// What the ranks send.
    var exchange: ExchangeShape { get }
    /// The number of terms in the result: N for a sum, 1 for a mean. The optimizer step divides by it, which saves a
    /// pass over the vector.
    var terms: Int { get }
    /// Whether the result is the true sum, up to rounding. Otherwise its error grows with the vectors, so that an
    /// algorithm should combine changes rather than models.
    var isExact: Bool { get }

    /// The problem, if the reducer needs ranks that take sparse steps. Default: nil.
    var listedRows: (any ListsGradients)? { get }
    /// The reducer itself, if it has a codec.
    var compressed: CompressedMean? { get }
    /// The number of ranks for N workers, a server included.
    func ranks(workers: Int) -> Int

    /// Describes the messages of a step in which the ranks call `Reduction.reduceToServers`, and the servers then
    /// answer as in `pull`. Default: `exchange`.
    func exchange(toServersThen pull: any RankPrograms) -> ExchangeShape

    /// Returns this reducer for vectors of `elements` floats. The result supports only `Reduction.reduce`. Default: the
    /// reducer itself.
    func resized(to elements: Int) -> any Reducer

    /// Creates one rank's `Reduction`. It must not write to its buffers before the run.
    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction
}

extension Reducer {
    var listedRows: (any ListsGradients)? { nil }
    var compressed: CompressedMean? { nil }
    func exchange(toServersThen pull: any RankPrograms) -> ExchangeShape { exchange }
    func resized(to elements: Int) -> any Reducer { self }

    /// The factor that turns a result into the mean.
    var share: Float { 1 / Float(terms) }
}

/// One rank's side of a `Reducer`. All ranks must make the same calls.
protocol Reduction {
    /// Replaces `vector` by the result on all ranks. `stepSize` is the factor with which the result will move x.
    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator)
        throws

    /// Combines the workers' gradients, but delivers the result only to the servers. Each server gets its own chunk, in
    /// its `gradient`.
    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws

    /// Computes the worker's gradient, and replaces it by the combined gradient of all workers. By default the two
    /// stages do not overlap.
    func computeAndReduce(
        _ worker: RankWorker, _ step: RankWorker.Step, _ stages: IterationStages, over communicator: Communicator)
        throws

    /// Computes the worker's gradient, and moves x by one step along `share` times the combined gradient of all
    /// workers. By default it first stores the combined gradient.
    func computeAndDescend(
        _ worker: RankWorker, _ step: RankWorker.Step, share: Float, _ stages: IterationStages,
        over communicator: Communicator
    ) throws

    /// Moves x by one step along the result for the workers' gradients. By default it first stores that result.
    func descendAlongResult(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws

    /// Replaces x by the mean of the workers' models. All workers must have made `step` from the same model. An exact
    /// reducer applies `RankWorker.modelWeights`.
    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws
}

extension Reduction {
    /// Replaces the worker's gradient by the combined gradient of all workers.
    func reduceGradient(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try reduce(worker.gradient, of: worker, step: step.t, stepSize: step.size, over: communicator)
    }

    func descendAlongResult(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try reduceGradient(worker, step, over: communicator)
        worker.descend(step.size)
    }

    func computeAndReduce(
        _ worker: RankWorker, _ step: RankWorker.Step, _ stages: IterationStages, over communicator: Communicator
    ) throws {
        try stages.computeGradient(of: worker)
        try stages.communicate("sum gradients") { try reduceGradient(worker, step, over: communicator) }
    }

    func computeAndDescend(
        _ worker: RankWorker, _ step: RankWorker.Step, share: Float, _ stages: IterationStages,
        over communicator: Communicator
    ) throws {
        try computeAndReduce(worker, step, stages, over: communicator)
        try stages.update { worker.descend(step.size, share: share) }
    }
}

/// A reduction that never holds the result in a vector. So it can only make complete steps.
protocol SteppingReduction: Reduction {}

extension SteppingReduction {
    func reduce(
        _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
    ) {
        preconditionFailure("this reduction only makes whole steps")
    }

    func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) {
        preconditionFailure("this reduction only makes whole steps")
    }

    func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) {
        preconditionFailure("this reduction only makes whole steps")
    }
}

/// The state of a rank whose algorithm needs nothing but its `Reduction`.
package struct ReducingState {
    let mean: any Reduction

    init(_ reducer: any Reducer, for worker: RankWorker) throws(InputError) {
        mean = try reducer.makeReduction(for: worker)
    }
}
