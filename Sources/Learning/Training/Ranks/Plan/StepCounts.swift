// Counts the steps of a run of ranks, and divides them into segments.

internal import Platform

/// The number and size of a run's steps, and its segments. A segment is the steps between two pauses for evaluations.
struct StepCounts: Sendable {
    /// Whether a step is one update of a window; otherwise it is an iteration of all workers, or a round of clients.
    let areUpdates: Bool
    /// The number of minibatch gradients or client updates in one step. `rows` is their total number of rows.
    let gradients: Int
    let rows: Double
    /// The steps per epoch, rounded to a whole number. Evaluations and step size schedules use it.
    let perEpoch: Int
    let total: Int
    /// The number of steps in which each worker computes one minibatch, on average. This is the unit of
    /// `TrainingOptions.steps`.
    let perMinibatch: Double
    /// The steps between two evaluations, at least 1; nil if evaluations follow the epochs.
    let perEvaluation: Double?
    /// Extra evaluations of the loss between the regular ones. Each ends a segment of its own.
    private(set) var probes = Probes()

    /// The number of epochs, counting a partial last one.
    var epochs: Int { (total - 1) / perEpoch + 1 }

    /// The number of segments in the run, counting a partial last one. `segments` is the number per epoch, at most
    /// `perEpoch`.
    func segmentCount(perEpoch segments: Int) -> Int { regularCount(perEpoch: segments) + probes.count }

    /// The number of regular segments, which are those that do not end with a probe.
    private func regularCount(perEpoch segments: Int) -> Int {
        if let perEvaluation {
            let count = max(1, Int(Double(total) / perEvaluation))
            return end(ofRegular: count - 1, perEpoch: segments) < total ? count + 1 : count
        }
        let stepsInLastEpoch = total - (epochs - 1) * perEpoch
        // The division rounds up.
        let segmentsInLastEpoch = (stepsInLastEpoch * segments - 1) / perEpoch + 1
        return (epochs - 1) * segments + segmentsInLastEpoch
    }

    /// The first step after a segment. Segments are counted from 0 at the beginning of the run.
    func end(ofSegment segment: Int, perEpoch segments: Int) -> Int {
        let (regular, probeStep) = probes.place(of: segment)
        return probeStep ?? end(ofRegular: regular, perEpoch: segments)
    }

    /// The same steps with the probes of `run`.
    func probed(for run: RunPlan) -> StepCounts {
        var steps = self
        let segments = min(max(1, run.options.evaluationsPerEpoch), perEpoch)
        steps.probes = Probes(
            at: run.probedSteps(total: total, firstSegment: end(ofRegular: 0, perEpoch: segments)),
            among: regularCount(perEpoch: segments)
        ) { end(ofRegular: $0, perEpoch: segments) }
        return steps
    }

    private func end(ofRegular segment: Int, perEpoch segments: Int) -> Int {
        if let perEvaluation { return Int(min(Double(total), (Double(segment + 1) * perEvaluation).rounded())) }
        let (epoch, part) = segment.quotientAndRemainder(dividingBy: segments)
        return min(total, epoch * perEpoch + perEpoch * (part + 1) / segments)
    }

    /// The steps of a segment, rounded down.
    func segmentLength(perEpoch segments: Int) -> Int {
        perEvaluation.map { Int(min(Double(total), $0)) } ?? perEpoch / segments
    }
}

extension RunPlan {
    func steps(of algorithm: any MessageAlgorithm, federation: (any FederatedRounds)?) -> StepCounts {
        let facts = options.algorithm.facts
        let areUpdates = facts.evaluates.countsUpdates
        let gradientsPerRound = federation?.clientsPerRound ?? (algorithm as? any RoundLeader)?.minibatchesPerRound
        let gradients = gradientsPerRound ?? (areUpdates ? algorithm.gradientsPerUpdate : workers)
        let rows = federation?.rowsPerRound ?? Double(gradients) * Double(options.batchSize)
        // This cap on the number of steps prevents an overflow.
        let mostSteps = 1 << 60
        func wholeSteps(_ count: Double) -> Int { max(1, Int(min(Double(mostSteps), count.rounded()))) }
        func steps(epochs: Int) -> Int { wholeSteps(Double(epochs) * rowsPerEpoch / rows) }
        var stepsPerRound: Int { (algorithm as? any CountingAlgorithm)?.stepsPerRound ?? algorithm.exchange.period }
        let minibatchesPerStep = federation?.minibatchesPerRound ?? Double(algorithm.gradientsTaken ?? gradients)
        let perMinibatch = Double(workers) / minibatchesPerStep
        let total =
            if let count = options.steps {
                wholeSteps(Double(count) * perMinibatch)
            } else if let rounds = options.rounds, facts.takesRounds {
                min(mostSteps, rounds.multiplied(by: stepsPerRound))
            } else if gradientsPerRound != nil {
                // A round can be longer than an epoch.
                steps(epochs: options.epochs)
            } else {
                steps(epochs: 1).multiplied(by: options.epochs)
            }
        return StepCounts(
            areUpdates: areUpdates, gradients: gradients, rows: rows, perEpoch: steps(epochs: 1), total: total,
            perMinibatch: perMinibatch,
            perEvaluation: options.stepsPerEvaluation.map { max(1, Double($0) * perMinibatch) })
    }

    /// The number of rows that an epoch visits. This ignores the incomplete minibatches that federated clients drop,
    /// because they drop them per round and not per epoch.
    var rowsPerEpoch: Double {
        guard dropsLastRows, !options.algorithm.kind.isFederated else { return Double(rowCount) }
        let rowsPerIteration = workers.multiplied(by: options.batchSize)
        return Double(rowCount < rowsPerIteration ? rowCount : rowCount - rowCount % rowsPerIteration)
    }
}
