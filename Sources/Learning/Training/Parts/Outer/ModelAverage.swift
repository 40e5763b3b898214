// Averages the workers' models after a round of local steps. Each rank uses its own instance, on its own thread.

internal import Messaging
internal import Platform

/// Averages one rank's model with the others' after a round of local steps. Each model is weighted by its worker's
/// number of rows.
protocol ModelAverage {
    /// Call this with the model from which all workers start a round.
    func beginRound(at x: Vector)

    /// A step after which the workers average even if their round is not complete; nil if there is none.
    func closingStep(of worker: RankWorker) -> UInt64?

    /// Begins a step. Returns how many workers compute in it, or nil if this rank takes no part. Default: N.
    func beginStep(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws -> Int?

    /// Computes a worker's gradient, and descends along it.
    func localStep(_ worker: RankWorker, _ step: RankWorker.Step) throws

    /// Replaces x by the mean of the workers' models. `step` is the last one of the round.
    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws
}

extension ModelAverage {
    func beginStep(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) -> Int? {
        worker.workers
    }

    func localStep(_ worker: RankWorker, _ step: RankWorker.Step) throws {
        try worker.computeGradient()
        worker.descend(step.size)
    }
}

extension Reducer {
    /// Averages the models themselves if the reducer is exact, and otherwise their changes.
    func makeModelAverage(for worker: RankWorker) throws(InputError) -> any ModelAverage {
        let mean = try makeReduction(for: worker)
        if isExact { return MeanOfModels(mean: mean) }
        let start = try worker.makeVector()
        // The run evaluates this vector instead of x.
        worker.pauses.model = start
        return MeanOfChanges(mean: mean, share: share, start: start)
    }
}

private struct MeanOfModels: ModelAverage {
    let mean: any Reduction

    func beginRound(at x: Vector) {}
    func closingStep(of worker: RankWorker) -> UInt64? { nil }

    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try mean.averageModels(worker, step, over: communicator)
    }
}

/// Averages the changes since the round began, instead of the models. The error of a codec then shrinks with the step
/// size.
///
/// The run evaluates the model from the start of the round, and always ends with an average. The mean of the workers'
/// current models would include steps that have not passed through the codec or the robust rule.
private struct MeanOfChanges: ModelAverage {
    let mean: any Reduction
    let share: Float
    let start: Vector

    func beginRound(at x: Vector) { start.copy(from: x) }

    func closingStep(of worker: RankWorker) -> UInt64? { worker.schedule.stepCount - 1 }

    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        worker.x.add(-1, times: start)
        worker.weigh(worker.x)
        try mean.reduce(worker.x, of: worker, step: step.t, stepSize: 1, over: communicator)
        if share != 1 { worker.x.scale(by: share) }
        worker.x.add(times: start)
    }
}

extension RankWorker {
    /// N times this worker's share of the rows; nil if all shares are equal, and for a server.
    var weightOfModel: Float? { isServer ? nil : modelWeights.map { Float($0.values[rank]) } }

    /// Multiplies a model, or a part of it, by `weightOfModel`.
    func weigh(_ model: Vector) {
        if let weightOfModel { model.scale(by: weightOfModel) }
    }
}
