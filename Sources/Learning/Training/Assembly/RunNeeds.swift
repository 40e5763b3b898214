// Checks a run, and finds what it needs before it starts. The coordinator's thread uses this code.

internal import Collectives
internal import Messaging
package import Platform

/// The length, ranks and memory of a run that has passed all checks.
package struct RunNeeds: Sendable {
    /// The number of epochs. If the length is given in rounds, a partial epoch counts as one.
    package let epochs: Int
    /// The number of workers and servers.
    package let ranks: Int
    /// The threads that the ranks need. Nil for algorithms in shared memory, for replays and under the virtual clock.
    package let rankThreads: Int?
    /// How vectors are exchanged; nil if none are.
    package let collective: String?
    /// How messages are compressed; nil if they are not.
    package private(set) var coding: MessageCoding?
    /// The defaults that follow from the modelled network or from the codec, in the spelling of `RunIdentity`.
    package private(set) var resolved: [Setting: String] = [:]
    /// The settings of the algorithm that the user has left to their defaults, with their values.
    package let defaultSettings: [String: String]
    /// The number of gradients that a step waits for; nil if it takes all.
    package private(set) var gradientsTaken: Int?
    /// Whether a server trains with clients in rounds.
    package private(set) var isFederated = false
    /// Whether the ranks stop at a `StepHorizon`, because their messages would spread a request to stop too slowly.
    package private(set) var stopsAtHorizon = false
    /// The bytes that the run takes in addition to its problem.
    package let bytes: Int
    /// The bytes that the extra runs of a study take in addition to `bytes`.
    package let studyBytes: Int
    /// The initial step size, with `auto` resolved to a number; 1 if the step size has no initial value.
    package let stepSize: Double
    /// The updates or rounds that the run is to make; nil if they are not known in advance.
    package private(set) var updates: Int?
    /// Whether the workers change one model in shared memory.
    package private(set) var isInPlace = false
    /// Whether each step of a rank passes over all parameters, although the rows are sparse.
    package private(set) var hasDenseSteps = false
    /// Whether sparse gradients that wait spread an L2 penalty over their rows.
    package private(set) var spreadsPenalty = false
    /// Whether a modelled clock charges for lists because of a penalty after the sum, or without the codec `nonzeros`.
    package private(set) var pricesFurtherLists = false
    /// Whether a `RunExplainer` can repeat this run.
    package let mayBeRepeated: Bool
    /// Whether a twin, which repeats the run's updates without staleness, can follow this run.
    package let hasTwin: Bool
    /// This and the following properties are copies of those of `RunParts`, which describes them.
    package let comparesGradients: Bool
    package let isPlainSGDWithDelays: Bool
    package let orderBytesPerUpdate: Int
    package let plannedRows: Double

    package let work: MinibatchWork

    /// Throws the same errors as `TrainingRun.init`, without touching any memory. `evaluators` is the number of threads
    /// that evaluate.
    package init(problem: any MinibatchProblem, workers: Int, evaluators: Int, options: TrainingOptions)
        throws(InputError)
    {
        let parts = try RunParts.check(problem, workers: workers, options)
        epochs = parts.run.options.epochs
        defaultSettings = options.algorithm.values.filter { options.algorithm.tree[$0.key] == nil }
        stepSize = parts.step.size.start ?? 1
        mayBeRepeated = parts.mayBeRepeated
        isPlainSGDWithDelays = parts.isPlainSGDWithDelays
        orderBytesPerUpdate = parts.orderBytesPerUpdate
        plannedRows = parts.plannedRows
        work = MinibatchWork(of: parts)
        hasTwin = parts.hasTwin
        comparesGradients = parts.comparesGradients
        switch parts.workers {
        case .inPlace:
            ranks = parts.run.workers
            rankThreads = nil
            collective = nil
            isInPlace = true
        case .replay(let rankPlan, _):
            ranks = rankPlan.rankCount
            rankThreads = nil
            collective = rankPlan.exchange.name
        case .ranks(let rankPlan):
            ranks = rankPlan.algorithm.ranks(workers: parts.run.workers)
            collective = rankPlan.exchange.name
            coding = rankPlan.exchange.coding
            gradientsTaken = rankPlan.algorithm.gradientsTaken
            isFederated = rankPlan.federation != nil
            stopsAtHorizon = StepHorizon.isNeeded(by: rankPlan.algorithm.stopLatency)
            hasDenseSteps = problem.hasSparseGradients && work.passes > 0
            spreadsPenalty = rankPlan.sparseRows?.hasSparseGradients == false
            let hasFurtherLists = rankPlan.exchange.sendsLists || parts.run.penaltyAfterSum > 0
            pricesFurtherLists = parts.run.hasPorts && parts.run.omitsZeros && hasFurtherLists
            resolved[.collective] = rankPlan.exchange.chosenCollective
            resolved[.codecTime] = options.clock.canonical(parts.run.codecTime(of: rankPlan.exchange.coding?.codec))
            rankThreads = options.clock.kind.isVirtual ? nil : ranks
            let knowsLength = rankPlan.counting == nil
            updates = knowsLength ? rankPlan.steps.total : nil
        }
        // Laying out a runner counts its bytes, but touches none of them.
        let team = try WorkerTeam(placement: .unpinned(workers: evaluators))
        let before = MemoryCount.bytes
        let runner = try parts.layOut(team: team, ranks: nil, stop: StopRequest()).runner
        bytes = withExtendedLifetime(runner) { MemoryCount.bytes - before }
        studyBytes = parts.studyBytes
    }
}
