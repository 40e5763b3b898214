// Fits the runs of `relaxed staleness` into its time budget. The main thread uses this code.

internal import DataRows
internal import Experiments
internal import Measurement
internal import Messaging
internal import Platform
internal import Reporting
internal import Training

/// Estimates how long a study takes, and how far its runs must be shortened.
struct StudyBudget {
    /// The default budget for each point of a sweep.
    static let usualSeconds = 60.0
    /// The share of the budget for the runs, their tuning and three pairs. The rest is for searches and control runs.
    private static let shareOfRuns = 0.6
    /// The share of the budget that searches and repeats get even if the runs take all of it.
    private static let leastSpareShare = 0.2
    /// The runs that the search for a step size usually makes.
    private static let tuningRuns = 5.0

    let seconds: Double
    private let series: [ExperimentPlan.Series]
    /// For each series, its pace and that of its single worker.
    private var paces: [(own: RunPace, alone: RunPace)]
    /// Whether a trial has measured the pace of each series. The others have the slowest plausible one.
    private var areTimed: [Bool]

    init(seconds: Double, for series: [ExperimentPlan.Series]) {
        self.seconds = seconds
        self.series = series
        paces = series.map { (RunPace(slowestFor: $0.runs[0]), RunPace(slowestFor: $0.runs[0].single)) }
        areTimed = series.map { _ in false }
    }

    /// Whether the budget can change anything.
    var hasEffect: Bool { series.indices.contains(where: isAffected) }

    private func isAffected(_ index: Int) -> Bool {
        mayShorten(index) || series[index].runs[0].study?.pairCount ?? 0 > 0
    }

    /// Whether trials may run before the study. A host program's own parts may have a state that these would change.
    private func mayTime(_ index: Int) -> Bool {
        series[index].runs[0].needs.mayBeRepeated && !series[index].runs[0].hasHostedParts
    }

    /// Whether the user has left the length of a series open, and a trial can time it.
    private func mayShorten(_ index: Int) -> Bool {
        let (loaded, runs) = series[index]
        return loaded.request.hasOpenLength && mayTime(index) && !runs[0].options.algorithm.facts.takesRounds
    }

    // MARK: Timing

    /// Measures the paces, unless a built-in model fits even at the slowest plausible one. A pause of the machine can
    /// spoil a short trial, so a longer one must confirm that the study does not fit.
    mutating func timeRuns(on now: Deadline.Clock, stop: StopRequest) {
        let isOwnModel = series[0].loaded.request.problem != nil
        if isOwnModel && !hasEffect { return }
        for trialSeconds in [0.005, max(0.01, 0.01 * seconds / Double(series.count))] {
            let isUnknown = isOwnModel && !areTimed.contains(true)
            if fits(epochs: .infinity) && !isUnknown || stop.isRequested { return }
            var known: [RunIdentity: RunPace] = [:]
            func pace(of run: PreparedRun) -> RunPace? {
                let key = run.identity.without([.seed, .stepSize])
                known[key] = known[key] ?? (try? RunPace(timing: run, for: trialSeconds, on: now, stop: stop))
                return known[key]
            }
            for index in series.indices where mayTime(index) {
                let run = series[index].runs[0]
                guard let own = pace(of: run) else { continue }
                paces[index] = (own, pace(of: run.single) ?? own)
                areTimed[index] = true
            }
        }
    }

    /// The time of one run with `pairs` pairs, each of which repeats it and trains one worker about twice.
    private func seconds(of run: PreparedRun, _ index: Int, rows: Double, pairs: Int) -> Double {
        let (pace, alone) = paces[index]
        let limit = run.options.clock.kind.isVirtual ? nil : run.options.maxSeconds
        let rows = min(rows, (limit ?? .infinity) / pace.secondsPerRow)
        let own = Double(max(1, pairs + (run.callsHost ? 1 : 0))) * pace.seconds(rows: rows)
        let evaluations = Double(min(5, run.options.epochs)) * pace.secondsPerPass
        return own + evaluations + 2.2 * Double(pairs) * alone.seconds(rows: rows)
    }

    private func tuningSeconds(of run: PreparedRun, _ index: Int, rows: Double) -> Double {
        let pace = run.isTunedByReplay ? paces[index].alone : paces[index].own
        return run.awaitsBestStep ? Self.tuningRuns * pace.seconds(rows: rows) : 0
    }

    /// The time that one run of a series cannot do without; 0 if it is not known.
    func leastSeconds(of run: PreparedRun, _ index: Int) -> Double {
        guard areTimed[index], let scope = run.study else { return 0 }
        let pairs = scope.hasGivenPairs ? scope.pairCount : min(scope.pairCount, scope.fewestPairs)
        let tuning = run.options.clock.kind.isVirtual ? tuningSeconds(of: run, index, rows: run.usualRows) : 0
        return seconds(of: run, index, rows: run.usualRows, pairs: pairs) + tuning / Double(series[index].runs.count)
    }

    /// The time that the study may take, if it cannot do without `least`.
    func allowedSeconds(_ least: Double) -> Double { max(seconds, least + Self.leastSpareShare * seconds) }

    /// The note that the study will exceed its budget; nil if it will not.
    func overrun(_ least: Double) -> String? {
        guard least > seconds else { return nil }
        return "the study will take about \(Quantity.seconds(allowedSeconds(least))), which is longer than its "
            + "\(Setting("budget")) of \(Quantity.seconds(seconds)); fewer \(Setting.workers) or \(Setting.epochs), "
            + "or \(Setting("pairs")) 0, would shorten it"
    }

    // MARK: Shortening

    /// Whether the study fits if the runs of default length train for at most `epochs`. If the other runs take the whole
    /// budget, these still get a tenth.
    private func fits(epochs: Double) -> Bool {
        var sums = [false: 0.0, true: 0.0]
        for (index, (_, runs)) in series.enumerated() {
            let run = runs[0]
            let rows = min(run.usualRows, mayShorten(index) ? epochs * Double(run.problem.rowCount) : .infinity)
            let count = run.study?.pairCount ?? 0
            let pairs = run.study?.hasGivenPairs == true ? count : min(count, (2 + runs.count) / runs.count)
            sums[mayShorten(index)]? +=
                Double(runs.count) * seconds(of: run, index, rows: rows, pairs: pairs)
                + tuningSeconds(of: run, index, rows: rows)
        }
        let others = sums[false] ?? 0
        let isWhole = epochs == .infinity
        return sums[true] ?? 0 <= max(isWhole ? -.infinity : 0.1 * seconds, Self.shareOfRuns * seconds - others)
    }

    /// How to shorten the runs; nil if they fit, or if their length is given.
    var shortening: ChosenDefaults.Shortening? {
        let open = series.indices.filter { mayShorten($0) && areTimed[$0] }.map { series[$0].runs[0] }
        guard let most = open.map(\.options.epochs).max(), !fits(epochs: Double(most)) else { return nil }
        if let epochs = (1...most).last(where: { fits(epochs: Double($0)) }) {
            return ChosenDefaults.Shortening(epochs: epochs)
        }
        // All runs get the same share of an epoch. With the same time, faster runs would train on more rows.
        let limit = open.reduce(Int.max) { limit, run in
            let rows = max(run.options.rowsPerUpdate, run.options.order.rowsPerBlock)
            return min(limit, run.problem.mostEpochParts(workers: run.workers, rowsAtOnce: rows))
        }
        let counts = sequence(first: 2) { $0 + max(1, $0 / 4) }.prefix { $0 < limit }
        let parts = counts.first { fits(epochs: 1 / Double($0)) } ?? limit
        return ChosenDefaults.Shortening(epochs: 1, epochParts: parts > 1 ? parts : nil)
    }
}

extension VariantRequest {
    /// Whether this is a study in real time whose length the user has not given.
    var hasOpenLength: Bool {
        purpose == .staleness && clock == .native && epochs == nil && commonOptions.steps == nil
            && commonOptions.rounds == nil && commonOptions.maxSeconds == nil
    }
}

extension ChosenDefaults.Shortening {
    var note: String {
        let length = part.map { "\($0) of its first epoch" } ?? Quantity.plural(epochs, "epoch")
        return "to fit \(Setting("budget")), each run trains for at most \(length); \(Setting.epochs) sets the length"
    }
}
