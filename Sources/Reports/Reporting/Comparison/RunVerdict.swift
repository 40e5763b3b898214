// Decides which of several methods is the best, or that the noise between seeds is too large to tell.

package import Measurement
internal import Platform

/// The verdict of a comparison. A contestant wins if Welch's test at the 5% level separates it from every other one.
///
/// A network is a condition, so contestants compete only with those on the same network.
package struct RunVerdict: Encodable, Sendable {
    typealias Contestant = (label: String, summary: RunSummary)

    /// A contestant's results. Lower is better.
    private struct Score {
        let label: String
        /// `values` has the result of each seed, and `lowerBounds` the least that it can really have been.
        let values, lowerBounds: [Double]
        /// False if some seeds have missed the target.
        var canWin = true
        /// Whether a time is only an upper bound, because the evaluations around the target were far apart.
        var isUpperBound = false
        /// By how much a neighbouring step size might lower the mean.
        var forgoneGain = 0.0
        /// Whether the step size was neither given nor searched for, as with a program's own optimizer.
        var lacksSearch = false

        var mean: Double { Double.mean(of: values) }
    }

    /// A line for each network.
    let text: String
    /// The winner's name; nil unless there is one network, and one contestant leads by more than the noise.
    private(set) var winner: String?
    /// The verdict on each network; nil if there is only one.
    private var networks: [RunVerdict]?
    /// In `networks`: what tells this network from the others.
    private var network: String?

    /// Compares contestants. Each element of `series` has one contestant's runs, one per seed. Returns nil for fewer
    /// than two contestants on every network.
    package init?(of series: [[RunRecord]]) {
        let omitted = RunNetwork.settings(differingAmong: series.map { $0[0] })
        self.init(series.map { ($0[0].variantName(without: omitted), RunSummary(ofAll: $0)) })
    }

    init?(_ all: [Contestant]) {
        let byNetwork = all.grouped { RunNetwork(of: $0.summary.runs[0]) }
        let distinctNetworks = byNetwork.compactMap { RunNetwork(of: $0[0].summary.runs[0]) }
        guard distinctNetworks.count > 1 else {
            self.init(onOneNetwork: all)
            return
        }
        let verdicts = byNetwork.compactMap { contestants -> RunVerdict? in
            var verdict = RunVerdict(onOneNetwork: contestants)
            verdict?.network =
                RunNetwork(of: contestants[0].summary.runs[0])?.name(among: distinctNetworks) ?? "no modelled network"
            return verdict
        }
        if verdicts.isEmpty { return nil }
        self.init(joining: verdicts)
    }

    private init(joining verdicts: [RunVerdict]) {
        text = verdicts.map { "with \($0.network ?? ""), \($0.text)" }.joined(separator: "\n")
        networks = verdicts
    }

    var lines: [String] { text.split(separator: "\n").map(String.init) }

    private init?(onOneNetwork all: [Contestant]) {
        guard all.count > 1, let first = all.first?.summary.runs[0], first.points[0].loss.isFinite else { return nil }
        let uninterrupted = all.filter { $0.summary.runs[0].status != .interrupted }
        let isCutShort = uninterrupted.count < all.count || first.unfinished != nil
        let usable = uninterrupted.filter { $0.summary.loss.mean.isFinite }
        let runs = usable.flatMap(\.summary.runs)
        // If any run reached its target, contestants are ranked by the time to it. Otherwise the final loss counts.
        let isByTime = runs.contains { $0.secondsToTarget != nil }
        let targets = Set(runs.map { [$0.settings.targetLoss, $0.targetAccuracy] })
        if isByTime && targets.count > 1 {
            text = "no winner: the runs have different targets"
            return
        }
        if isByTime && runs.allSatisfy({ $0.updatesToTarget == 0 }) {
            text = "no winner: the starting model already meets the target"
            return
        }
        let loss = RunColumn.loss(of: first)
        var scores = usable.compactMap { isByTime ? Self.time(of: $0) : Self.score(of: $0, in: loss) }
            .sorted { $0.mean < $1.mean }
        guard let bestIndex = scores.firstIndex(where: \.canWin) else {
            let goal = isByTime ? "reached the target" : "ended with a finite loss"
            text =
                isCutShort
                ? "no winner, because runs were interrupted" : "no winner: nothing \(goal) with every seed"
            return
        }
        let best = scores.remove(at: bestIndex)
        let boundMark = best.isUpperBound ? "< " : ""
        let result =
            isByTime
            ? "first at the target: \(boundMark)\(Quantity.seconds(best.mean)) with \(best.label)"
            : "lowest \(loss.header(for: first)): \(loss.format(best.mean)) with \(best.label)"
        let work = isByTime ? nil : Self.unequalWork(of: usable, best: best.label)
        let allMissedTarget = !isByTime && (first.settings.targetLoss != nil || first.targetAccuracy != nil)
        let remark = (work.map { "; " + $0.text } ?? "") + (allMissedTarget ? "; no run reached the target" : "")
        func leastLead(over loser: Score) -> Double {
            if loser.lacksSearch && runs.contains(where: { $0.pilot != nil }) { return .infinity }
            return max(loser.forgoneGain, isByTime ? 0 : Self.errorOfPilots(in: runs))
        }
        if isCutShort {
            text = result + "; no winner, because runs were interrupted"
        } else if let work, work.favoursBest {
            text = result + "; no winner, because " + work.text
        } else if uninterrupted.contains(where: { $0.summary.runs.count < 2 }) {
            text = result + "; one seed shows no winner, so try \(Setting.seeds) 3" + remark
        } else if case let close = scores.filter({ !Self.leads(best.values, $0.lowerBounds) }), !close.isEmpty {
            text = result + "; " + Self.doubt(about: best, against: close) + remark
        } else if let runnerUp = scores.first(where: { $0.mean - best.mean < leastLead(over: $0) }) {
            text =
                result
                + "; undecided against \(runnerUp.label), within the precision of the default step sizes, so try "
                + "\(Setting("tune")) step-size" + remark
        } else {
            let reason = scores.isEmpty ? "as the only one to get there" : "by more than the noise of the seeds"
            text = result + "; it wins " + reason + remark
            winner = best.label
        }
    }

    /// A pilot chooses a step size by short trial runs, and may give up 1% of the initial loss for safety. Returns this
    /// loss if the runs compare different algorithms and any had a pilot; otherwise 0.
    private static func errorOfPilots(in runs: [RunRecord]) -> Double {
        let comparesAlgorithms = runs.contains { $0.algorithmLabel != runs[0].algorithmLabel }
        return comparesAlgorithms && runs.contains { $0.pilot != nil } ? 0.01 * abs(runs[0].points[0].loss) : 0
    }

    /// Names the alternatives that `best` does not clearly lead. A test that finds no lead has not shown a tie, so that
    /// word is for alternatives that have the same result with every seed.
    private static func doubt(about best: Score, against others: [Score]) -> String {
        let shown = others.prefix(3).map(\.label) + (others.count > 3 ? ["\(others.count - 3) more"] : [])
        let names = shown.listed("and")
        let hasUpperBounds = others.contains(where: \.isUpperBound)
        let areEqual = others.allSatisfy { other in
            other.canWin && other.values.elementsEqual(best.values) { abs($0 - $1) <= 1e-4 * abs($1) }
        }
        if areEqual && !hasUpperBounds { return "a tie with \(names), seed by seed" }
        return "undecided against \(names), within the noise of the seeds"
            + (hasUpperBounds ? " and the gaps between evaluations" : "")
    }

    /// Warns if one contestant computed gradients for over 25% more rows than another. Gradients that a server dropped
    /// count, too. Only runs that completed their full length are compared.
    ///
    /// Smaller differences are normal, because runs round their lengths to whole steps and end with gradients in
    /// flight.
    private static func unequalWork(of all: [Contestant], best: String) -> (text: String, favoursBest: Bool)? {
        func rows(_ run: RunRecord) -> Double {
            Double(run.samples) + Double(run.exchange?.droppedGradients ?? 0) * Double(run.settings.batchSize)
        }
        let completed = all.filter { $0.summary.runs.allSatisfy { $0.status == .completed && $0.samples > 0 } }
        let work = completed.map { (label: $0.label, rows: Double.mean(of: $0.summary.runs.map(rows))) }
            .sorted { $0.rows < $1.rows }
        guard let least = work.first else { return nil }
        let larger = work.filter { $0.rows > 1.25 * least.rows }
        // Name the best contestant if it did more work, and otherwise the one that did the most.
        guard let more = larger.first(where: { $0.label == best }) ?? larger.last else { return nil }
        let ratio = Quantity.number(more.rows / least.rows, digits: 3)
        let text = "\(more.label) computed the gradients of \(ratio) times as many rows as \(least.label)"
        return (text: text, favoursBest: more.label == best)
    }

    /// Scores a contestant by its values in `column`; nil if a run has none.
    private static func score(of contestant: Contestant, in column: RunColumn) -> Score? {
        let values = contestant.summary.runs.compactMap(column.value)
        guard values.count == contestant.summary.runs.count else { return nil }
        let run = contestant.summary.runs[0]
        let gain = run.pilot?.gainOfNeighbour { $0.heldOutLoss ?? $0.trainLoss }
        return Score(
            label: contestant.label, values: values, lowerBounds: values, forgoneGain: gain?.amount ?? 0,
            lacksSearch: run.pilot == nil && run.hasUntunedDefaultStep)
    }

    /// Scores a contestant by its time to the target; nil if no seed reached it. A seed that missed the target counts
    /// with its whole run time, which is a lower bound.
    private static func time(of contestant: Contestant) -> Score? {
        let runs = contestant.summary.runs
        let reached = runs.count { $0.secondsToTarget != nil }
        if reached == 0 { return nil }
        var score = Score(
            label: contestant.label, values: runs.map { $0.secondsToTarget ?? $0.seconds },
            lowerBounds: runs.map { $0.targetCrossing?.earliestSeconds ?? $0.secondsToTarget ?? $0.seconds },
            canWin: reached == runs.count, isUpperBound: runs.contains { $0.targetCrossing?.isBound == true })
        if let gain = runs[0].pilot?.gainOfNeighbour(in: \.updatesToTarget), gain.amount > 0 {
            score.forgoneGain = score.mean * gain.amount / gain.from
        }
        return score
    }

    /// Whether the mean of `a` is below that of `b` by more than chance. Both have at least two values.
    private static func leads(_ a: [Double], _ b: [Double]) -> Bool {
        let first = Estimate(a)
        let second = Estimate(b)
        let lead = second.mean - first.mean
        // Runs without any noise still differ by rounding.
        guard lead > 1e-5 * abs(first.mean) else { return false }
        let errors = [first, second].map { $0.standardError ?? 0 }
        let error = WelchError([(errors[0] * errors[0], a.count), (errors[1] * errors[1], b.count)])
        guard error.standardError > 0 else { return true }
        // Round the degrees of freedom up, unless they are barely above a whole number. With few seeds, Welch's formula
        // underestimates them on average.
        let freedom = (error.freedom - 0.05).rounded(.up)
        return lead > error.standardError * StudentT.quantile(above: 0.025, freedom: freedom)
    }
}

extension PilotResult {
    /// By how much the next smaller or larger step size might lower `value`, and the value of the chosen trial. Nil if
    /// that trial has none.
    ///
    /// Trials have other rows than the run. So if a neighbour was better, the run may gain as much as the trials have
    /// gained on their way from the other neighbour.
    fileprivate func gainOfNeighbour(in value: (Trial) -> Double?) -> (amount: Double, from: Double)? {
        let ladder = trials.filter { $0.momentum == momentum && $0.denseShare == denseShare }
            .sorted { $0.stepSize < $1.stepSize }
        let chosenSize = stepSize ?? trials.first?.stepSize
        guard let index = ladder.firstIndex(where: { $0.stepSize == chosenSize }), let own = value(ladder[index])
        else { return nil }
        let near = ladder.prefix(index + 2).suffix(from: max(0, index - 1)).compactMap(value)
        guard let least = near.min(), least < own, let most = near.max() else { return (0, own) }
        let isStillFalling = index + 1 < ladder.count && value(ladder[index + 1]) == least
        return ((isStillFalling ? most : own) - least, own)
    }
}
