// Describes the runs that a program asks for. One thread uses a request.

package import Measurement
internal import Messaging
public import Platform
package import Theory
public import Training

/// One series of an experiment: a run that is repeated with each seed.
public struct RunRequest {
    public var problem: any MinibatchProblem
    /// N, the number of workers.
    public var workers: Int
    public var options: TrainingOptions
    /// Each seed replaces that of the options, of their faults and of their stragglers. At least one.
    public var seeds: [UInt64]
    /// Whether to search for the step size that reaches the target soonest, or without a target has the lowest training loss.
    /// The search tries a constant and a cosine schedule, unless the options have another one than the default.
    public var tunesStepSize = false
    /// The number of trials of that search, all with the first seed. Default: about 28, some with each seed.
    public var tuningTrials: Int?
    /// The name of the series in tables. Default: the algorithm with its settings.
    public var label: String?
    /// The values that a sweep has given to this series, by name. Tables have a column for each name.
    public var swept: [String: String] = [:]
    /// How threads are pinned.
    public var placement = PlacementPolicy.physicalFirst

    /// Options that only this algorithm got, by name. Records list them with `swept`.
    package var ownOptions: [String: String] = [:]
    /// What `problem` contributes to the identity, if that is known. To find it takes a pass over the rows.
    package var problemIdentity: RunIdentity?
    /// The threads that evaluate. Default: one for each worker, but in virtual time one on each core.
    package var team: Placement?
    /// Places this process's share of a number of ranks; nil if the process has all ranks.
    package var placeOwnRanks: ((Int) throws(InputError) -> Placement?)?
    /// The initial parameters, if they depend on the seed.
    package var startParameters: ((_ seed: UInt64) -> [Float])?
    /// The constants of the problem, if the step size is to come from the theorems.
    package var survey: ProblemSurvey?
    /// Whether a search keeps the schedule of the options; nil to keep any but the algorithm's default.
    package var namesSchedule: Bool?
    /// Whether a trial may give an algorithm in shared memory fewer workers.
    package var choosesWorkers = false

    /// `seeds` defaults to the seed of the options.
    public init(problem: any MinibatchProblem, workers: Int, options: TrainingOptions, seeds: [UInt64]? = nil) {
        (self.problem, self.workers, self.options, self.seeds) = (problem, workers, options, seeds ?? [options.seed])
    }

    /// The options of the run with `seed`.
    func options(seed: UInt64) -> TrainingOptions {
        var options = options
        options.seed = seed
        options.faults = options.faults.seeded(seed)
        options.clock.straggler = options.clock.straggler.seeded(seed)
        if let startParameters { options.startParameters = startParameters(seed) }
        return options
    }

    var keepsSchedule: Bool {
        namesSchedule ?? ![options.algorithm.facts.stepSize, options.usualStepSize].contains(options.stepSize)
    }

    /// The identity of the series. A value that a search or a theorem will give is named by that method.
    func identity(hasChosenWorkers: Bool) -> RunIdentity {
        var identity = problemIdentity ?? RunIdentity(of: problem)
        // Parameters that a saved model lacks are drawn. One fixed seed makes them equal for all runs.
        identity.add(options(seed: 0))
        identity[.workers] = options.algorithm.facts.isSerial || hasChosenWorkers ? nil : "\(workers)"
        identity[.placement] = options.clock.kind.isVirtual || placement == .physicalFirst ? nil : "\(placement)"
        identity["tune"] = tunesStepSize ? Setting.stepSize.name : nil
        identity["trials"] = tunesStepSize ? tuningTrials.map { "\($0)" } : nil
        identity[RunIdentity.keepsSchedule] = tunesStepSize && keepsSchedule ? "" : nil
        if survey != nil { identity[.stepSize] = "theory" }
        return identity
    }
}
