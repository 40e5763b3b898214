// Holds what all trials of a pilot share, and fits their length to the budget. The main thread uses this code.

internal import DataRows
internal import Platform
internal import Training

/// The trial run of a pilot, with the budget and the machine that its trials may use.
struct PilotSetup {
    /// Shorter trials cannot show whether a step size is stable.
    private static let fewestSteps = 10.0
    /// The share of a sample that trials train on. Evaluating the rest costs about as much as training on it.
    private static let trainedShare = 0.75

    /// The trial run, still on all rows. The search starts at its initial step size.
    var request: RunRequest
    let budget: PilotBudget
    let machine: Topology
    let mostAtOnce: Int
    let stop: StopRequest

    /// The rows of one step of all workers.
    var rowsPerStep: Int {
        (request.options.algorithm.facts.isSerial ? 1 : request.workers) * request.options.rowsPerUpdate
    }

    /// Whether a sample should be drawn in a random order. Otherwise each trial would shuffle a copy of its own.
    var shufflesOnce: Bool { request.options.order == .shuffleOnce }

    /// The setup for a sample that has already been shuffled, so that trials do not shuffle it again.
    var afterShuffle: PilotSetup {
        var setup = self
        if shufflesOnce { setup.request.options.order = .blocks }
        return setup
    }

    /// Shortens the trials until all of them fit into the budget: first to fewer epochs, then to a smaller sample.
    /// Returns the share of the rows to sample, at most `wanted`; nil if the trials would be too short to judge.
    mutating func fit(share wanted: Double, trials: Int) -> Double? {
        let rows = Double(request.problem.rowCount)
        // The work that one trial may do, in epochs of all rows.
        let affordable = budget.rows(ofEach: trials) / rows
        // A trial trains on a part of its sample and evaluates the rest once. So its work is
        // wanted * (trainedShare * epochs + 1 - trainedShare). Solve that for the epochs.
        let epochs = (affordable / wanted - (1 - Self.trainedShare)) / Self.trainedShare
        let isCut = epochs < Double(request.options.epochs)
        if isCut { request.options.shorten(toEpochs: max(1, Int(epochs))) }
        let share = min(wanted, affordable)
        let trainedRows = share * rows * Self.trainedShare
        let stepsPerEpoch = request.options.algorithm.facts.rowUse == .allRows ? 1 : trainedRows / Double(rowsPerStep)
        let steps = stepsPerEpoch * Double(request.options.epochs)
        request.options.stepRule.warmUpSteps = min(request.options.stepRule.warmUpSteps, Int(steps / 4))
        return isCut && steps < Self.fewestSteps ? nil : share
    }
}
