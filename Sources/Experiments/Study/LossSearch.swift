// Fills a study's tables of losses, but only near the best step sizes. One thread uses this code.

import Glibc
import Measurement
import Platform
import Training

/// Makes each trial when it is first asked for. A search sees only the trials that it asks for, so its result does not
/// depend on what else a table holds.
final class LossSearch {
    typealias Place = LossTable.Place

    /// The fewest seeds that have a median and an error.
    static let fewestSeeds = 3
    /// The counted work that the trials of one cell may take.
    private static let workOfCell = 3e8
    /// The most times that a search halves or doubles its step size.
    private static let mostMoves = 30

    let lines: [StudyLine]
    unowned let trials: any StudyTrials
    let ledger: Ledger
    /// The rows of each line's long runs.
    let rows: [Double]
    private var tables: [RunIdentity: LossTable] = [:]

    init(_ lines: [StudyLine], rows: [Double], _ trials: any StudyTrials, _ ledger: Ledger) {
        self.lines = lines
        self.rows = rows
        self.trials = trials
        self.ledger = ledger
        for table in trials.tables.sorted(by: { $0.trialCount < $1.trialCount }) { tables[table.identity] = table }
    }

    private(set) subscript(line: Int) -> LossTable {
        get { tables[lines[line].identity] ?? LossTable(lines[line].identity) }
        set { tables[lines[line].identity] = newValue }
    }

    /// The losses at each place, for the first `seeds` seeds. That of a diverged trial is infinite.
    func losses(of line: Int, at places: [Place], seeds: Int) throws -> [[Double]] {
        let missing = places.flatMap { place in
            (0..<seeds).dropFirst(self[line][place].losses.count).map { (place: place, seed: $0) }
        }
        if !missing.isEmpty {
            let delays = try places[0].tau.map { [[$0, 1]] } ?? delays(of: line)
            try ledger.allow(ledger.seconds(ofTrials: missing.count, of: line, rows: places[0].rows))
            // A stop request loses the trials of one call.
            for some in lines[line].width > 1 ? [missing] : missing.map({ [$0] }) {
                for (trial, end) in zip(some, try trials.make(some, of: line, delays: delays)) {
                    self[line].append(end.loss, usedRows: end.rows, at: trial.place)
                }
            }
        }
        return places.map { self[line][$0].losses.prefix(seeds).map { $0 ?? .infinity } }
    }

    func median(of line: Int, at place: Place, seeds: Int = fewestSeeds) throws -> Double {
        try losses(of: line, at: [place], seeds: seeds)[0].midpointMedian ?? .infinity
    }

    private func delays(of index: Int) throws -> [[UInt64]]? {
        let line = lines[index]
        guard line.isReplayed else { return nil }
        if !line.hasDelays { return [[0, 1]] }
        if self[index].delays == nil {
            // Real workers need longer than simulated ones to show their usual delays.
            let usual = min(rows[index], max(256 * line.fewestRows, line.isModelled ? 0 : line.epochRows))
            let rows = max(usual, 64 * line.fewestRows)
            try ledger.allow(ledger.secondsOfRun(index, rows: rows))
            self[index].delays = try trials.time(index, rows: rows, seconds: nil).delays ?? []
        }
        let counted = (self[index].delays ?? []).filter { $0.count == 2 && $0[1] > 0 }
        return counted.isEmpty ? nil : counted
    }

    // MARK: Seeds

    func work(of line: Int, rows: Double) -> Double {
        lines[line].work.perTrial + rows * lines[line].work.perRow * (1 + trials.progress(of: line).passOverRows)
    }

    /// The planned seeds for trials of `share` of the planned length. More than 8 must take at most the work of five
    /// long runs. No result has a say, because a search that stops after unlucky seeds would be biased.
    func plannedSeeds(of line: Int, share: Double = 0.125) -> Int {
        let rows = lines[line].lengths[0].rows
        let trial = work(of: line, rows: share * rows)
        let seeds = min(Self.workOfCell / trial, max(8, 5 * work(of: line, rows: rows) / trial))
        return [TargetCrossing.mostSeeds, 16, 8, 5].first { Double($0) <= seeds } ?? Self.fewestSeeds
    }

    // MARK: Step sizes

    /// The step size with the lowest median loss, followed by its neighbours. It halves or doubles that of `start`.
    func bestSteps(of line: Int, from start: Place, seeds: Int = fewestSeeds) throws -> [Place] {
        func places(_ steps: [Double]) -> [Place] {
            steps.map { Place(rows: start.rows, stepSize: $0, tau: start.tau) }
        }
        if lines[line].hasGivenStep { return places([try trials.givenStep(of: line)]) }
        var step = exp2(min(90, max(-90, log2(start.stepSize).rounded())))
        for _ in 0..<Self.mostMoves {
            let medians = try losses(of: line, at: places([step / 2, step, 2 * step]), seeds: seeds).compactMap(
                \.midpointMedian)
            if medians[0] < min(medians[1], medians[2]) || medians[1] == .infinity {
                step /= 2
            } else if medians[2] < medians[1] {
                step *= 2
            } else {
                break
            }
        }
        return places([step, step / 2, 2 * step])
    }

    /// The greatest length of 2^k epochs within `rows`, but at least one step of each worker.
    func rungRows(of index: Int, atMost rows: Double) -> Double {
        let epoch = lines[index].epochRows
        return epoch * exp2(max(log2(rows / epoch).rounded(.down), log2(lines[index].fewestRows / epoch).rounded(.up)))
    }

    /// Where the searches of a table begin: at the best step size of one seed in short trials. One worker shows how far
    /// from `auto` that is.
    func firstPlace(of line: Int) throws -> Place {
        let index = lines.firstIndex { $0.identity == lines[line].identity } ?? line
        let single = lines[index].single
        var step = lines[index].automaticStep
        if lines[single].identity != lines[index].identity && lines[single].hasTrials && !lines[line].hasGivenStep {
            step *= try firstPlace(of: single).stepSize / lines[single].automaticStep
        }
        let start = Place(rows: rungRows(of: index, atMost: rows[index] / 16), stepSize: step)
        return try bestSteps(of: line, from: start, seeds: 1)[0]
    }

    /// The best step size of one seed for trials of this length. Longer trials usually need smaller steps.
    func guess(for line: Int, rows: Double) throws -> Place {
        let first = try firstPlace(of: line)
        let start = Place(rows: rows, stepSize: first.stepSize / (rows > 4 * first.rows ? 2 : 1))
        return try bestSteps(of: line, from: start, seeds: 1)[0]
    }

    /// The best step size for a long run of `rows`, among those at which no seed has diverged.
    func tuning(of line: Int, rows: Double) throws -> (tuning: StepSizeTuning, loss: Double) {
        var tried = try bestSteps(of: line, from: guess(for: line, rows: rows))
        var best = tried[0]
        // A network can blow up, and yet end at a finite loss.
        let lowest = try median(of: line, at: best)
        let limit = max((try firstLoss(of: line) + lowest) / 2, lowest + abs(lowest) / 2)
        func diverges(_ places: [Place], seeds: Int) throws -> Bool {
            try losses(of: line, at: places, seeds: seeds).joined().contains { $0 > limit }
        }
        // At the edge of stability, three seeds would often miss that a fifth of all seeds diverge.
        if try !lines[line].hasGivenStep && diverges([best, tried[2]], seeds: Self.fewestSeeds) {
            let seeds = 2 * plannedSeeds(of: line, share: 1) - Self.fewestSeeds
            // Steps that are far too small would exceed the limit, too, but with the median of their seeds.
            while try diverges([best], seeds: seeds), try median(of: line, at: best) <= limit,
                tried.count < Self.mostMoves
            {
                best.stepSize /= 2
                tried.append(Place(rows: rows, stepSize: best.stepSize / 2))
            }
        }
        let schedule = StepSize(nil, annealing: .linear()).description
        func summary(_ place: Place) throws -> StepSizeTuning.Trial {
            StepSizeTuning.Trial(stepSize: place.stepSize, schedule: schedule, loss: try median(of: line, at: place))
        }
        tried.sort { $0.stepSize < $1.stepSize }
        var tuning = try StepSizeTuning(tried.map(summary), best: summary(best), seed: lines[line].seed)
        tuning.byTestRows = lines[line].target.isOnTestRows ? true : nil
        return (tuning, try median(of: line, at: best))
    }

    /// The loss of the best constant prediction, or of the first model if that is lower.
    func firstLoss(of index: Int) throws -> Double {
        let line = lines[index]
        if let constant = line.constantLoss, !line.continuesModel { return constant }
        let standstill = Place(rows: line.fewestRows, stepSize: 1e-30)
        return min(line.constantLoss ?? .infinity, try median(of: index, at: standstill, seeds: 1))
    }
}
