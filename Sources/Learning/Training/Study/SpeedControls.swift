// Times control runs, to find what limits the speed of workers on one shared model. Runs on the coordinator's thread.

internal import Losses
internal import Measurement
internal import Platform

/// The control runs of one finished run. Each comparison is repeated, and its two sides take turns, so that a change in
/// the machine's speed affects both.
struct SpeedControls {
    /// The repetitions of each comparison: the fewest that give a useful estimate of its error.
    private static let rounds = 3
    private static let controlEpochs = 3
    /// The minimum length of a control run. A shorter one would mostly measure the start of its threads.
    private static let shortestSeconds = 0.002
    private static let longestControlSeconds = 0.05
    /// The time limits of a control run, of a trial, and of a remedy's trial, as shares of the finished run's time.
    private static let controlShare = 0.07
    private static let trialShare = 0.15
    private static let remedyShare = 0.67
    /// Causes and remedies are tried if sharing takes at least this part of the time. Below it, little can be gained.
    private static let costlyShare = 0.25

    let passes: StudyPasses
    /// The finished run, without outputs and stop rules.
    let run: RunPlan
    /// The step size of that run. `auto` would depend on N and on the row order.
    let stepSize: StepSize
    let record: RunRecord
    /// Variants of the algorithm whose workers share less, in the order in which they are tried.
    let remedies: [SharingRemedy]
    /// The passes are as short as if the finished run had taken at most this long. Together, they take four times as
    /// long.
    let mostSeconds: Double

    func measure() throws -> RunRecord.Controls {
        let rounds = try (0..<Self.rounds).map { try round(run.repetition($0)) }
        var controls = RunRecord.Controls(rounds: rounds, runSeconds: Double(run.workers) / record.updatesPerSecond)
        controls.omittedModelsBytes = affordsPrivateModels ? nil : privateModelsBytes
        if Double.mean(of: controls.shares.map(\.sharing)) >= Self.costlyShare { try? addTrials(to: &controls) }
        return controls
    }

    private var privateModelsBytes: Int { run.workers * MemoryLayout<Float>.stride * run.problem.parameterCount }
    private var affordsPrivateModels: Bool { privateModelsBytes <= run.spareModelBytes }

    private func limit(shareOfRun share: Double) -> Double {
        max(Self.shortestSeconds, share * min(mostSeconds, record.seconds))
    }

    // MARK: Where the time goes

    /// Times four control runs, each of which differs from the next in one respect. The original run cannot replace the
    /// fourth control run, because its time includes page faults and cache misses after evaluations.
    private func round(_ run: RunPlan) throws -> RunRecord.Controls.Round {
        func seconds(_ run: RunPlan, _ models: ControlModels, measuresTau: Bool) throws -> Double {
            let control = run.changing {
                $0.use(stepSize)
                $0.attached.isTrial = true
                $0.attached.controlModels = models
                $0.epochs = max($0.epochs, Self.controlEpochs)
                $0.maxSeconds = min(Self.longestControlSeconds, limit(shareOfRun: Self.controlShare))
                if !measuresTau { $0.staleness = .off }
            }
            return try Double(run.workers) * passes.make(control, epochs: Self.controlEpochs).warmSecondsPerUpdate
        }
        return RunRecord.Controls.Round(
            aloneSeconds: try seconds(run.alone, .oneForEachWorker, measuresTau: false),
            privateSeconds: affordsPrivateModels ? try seconds(run, .oneForEachWorker, measuresTau: false) : nil,
            measuringSeconds: affordsPrivateModels ? try seconds(run, .oneForEachWorker, measuresTau: true) : nil,
            sharedSeconds: try seconds(run, .shared, measuresTau: true))
    }

    // MARK: Causes and remedies

    /// One side of a comparison, in one round.
    private struct Trial {
        /// The time that a worker takes for an update.
        let seconds: Double
        /// The final loss, if it was requested and the trial had time for all epochs.
        let loss: Double?
        /// Whether the workers used several replicas. Without them, a remedy has changed nothing.
        let hasCopies: Bool
    }

    /// Compares one shared model with the same model without an intercept, and with the first remedy that can run.
    func addTrials(to controls: inout RunRecord.Controls) throws {
        // A remedy without an `unshared` part gives each worker a whole model, which must fit into memory.
        var candidates = remedies.filter { $0.unshared != nil || affordsPrivateModels }[...]
        let withoutIntercept = try run.capabilities.withoutIntercept?()
        if candidates.isEmpty && withoutIntercept == nil { return }
        var shared = [Trial]()
        var interceptFree = [Trial]()
        var remedied = [Trial]()
        for number in 0..<Self.rounds {
            let run = run.repetition(number)
            shared.append(try trial(run))
            if let withoutIntercept {
                var options = run.options
                options.startParameters = options.startParameters.map {
                    Array($0.prefix(withoutIntercept.parameterCount))
                }
                interceptFree.append(
                    try trial(RunPlan(problem: withoutIntercept, workers: run.workers, options: options)))
            }
            // If a remedy fails, drop it and its earlier trials, and try the next.
            while let remedy = candidates.first {
                let attempt = try? trial(run.changing { $0.algorithm = remedy.algorithm }, needsLoss: true)
                if let attempt, attempt.hasCopies {
                    remedied.append(attempt)
                    break
                }
                candidates.removeFirst()
                remedied = []
            }
        }
        let remedy = remedied.count == Self.rounds ? candidates.first : nil
        let suspects = [
            suspect("the intercept", interceptFree, against: shared, controls.aloneSeconds),
            remedy?.unshared.flatMap { suspect($0, remedied, against: shared, controls.aloneSeconds) },
        ]
        controls.suspects = suspects.compactMap(\.self)
        guard let remedy else { return }
        let losses = remedied.compactMap(\.loss)
        controls.remedy = RunRecord.Controls.Remedy(
            algorithm: remedy.algorithm.description,
            updatesPerSecond: .mean(of: remedied.map { Double(run.workers) / $0.seconds }),
            gains: zip(shared, remedied).map { $0.seconds / $1.seconds },
            losses: losses.count == Self.rounds ? losses : nil)
    }

    /// A suspected cause of the slowdown, with the share of the lost time that the `trials` without it have saved. Nil
    /// if there are no trials, or if N workers do not always take longer for an update than one.
    private func suspect(_ name: String, _ trials: [Trial], against shared: [Trial], _ aloneSeconds: Double)
        -> RunRecord.Controls.Suspect?
    {
        guard !trials.isEmpty, shared.allSatisfy({ $0.seconds > aloneSeconds }) else { return nil }
        let saved = zip(shared, trials).map { ($0.seconds - $1.seconds) / ($0.seconds - aloneSeconds) }
        return RunRecord.Controls.Suspect(name: name, savedShares: saved)
    }

    /// Times `run` as a user would train it, without measuring staleness. Throws if it diverges.
    ///
    /// A short trial would be unfair to a remedy, whose copies merge less often as the step size falls. So its trial
    /// may take two thirds of the original run's time, in which a useful remedy ends. One shared model has a steady
    /// speed.
    private func trial(_ run: RunPlan, needsLoss: Bool = false) throws -> Trial {
        let trial = run.changing {
            $0.attached.isTrial = true
            $0.staleness = .off
            $0.maxSeconds = limit(shareOfRun: needsLoss ? Self.remedyShare : Self.trialShare)
        }
        // A pass that the time limit cuts short ends with `.over`, and gets no loss.
        let pass = try passes.make(trial) { needsLoss && $0 != .over }
        let hasNonFiniteLoss = pass.loss.map { !$0.isFinite } ?? false
        if pass.end == .notFinite || hasNonFiniteLoss { throw CancellationError() }
        // A whole run fills its copies only once, so that time is spread over the updates of a whole run.
        let setUp = pass.setUpSeconds / Double(max(pass.updates, record.updates))
        let seconds = (pass.seconds - pass.setUpSeconds) / Double(pass.updates) + setUp
        let layout: RunRecord.Layout? = AlgorithmFigures(pass.result.figures)["layout"]
        let replicas = layout?.replicas ?? 1
        return Trial(seconds: Double(run.workers) * seconds, loss: pass.loss, hasCopies: replicas > 1)
    }
}
