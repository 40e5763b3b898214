// Fills a study's tables of losses, but only near the best step sizes. One thread uses this code.

import Glibc
import Measurement
import Platform
import Training

/// Gives the final losses of trials, and searches for the step size with the lowest.
///
/// It asks the queue for each trial when that is first needed, so its functions must run within `TrialQueue.complete`.
/// A search sees only the trials that it asks for, so its result does not depend on what else a table holds.
struct LossSearch {
    /// The length, step size and delay of a trial.
    typealias Place = LossTable.Place

    /// The step sizes that a search tries. The raw value is the distance between their binary logarithms.
    enum Grid: Double {
        case powersOfTwo = 1
        /// The best step size is often just below one that diverges, so powers of two can miss it by far.
        case halfSteps = 0.5
    }

    /// The most times that a search changes its step size.
    private static let mostMoves = 30
    /// Idle cores try the step sizes that lie this many moves away. A search seldom goes further.
    private static let movesAhead = [2.0, 3, 4, 5]
    /// Step sizes of 2^-90 to 2^90 are normal numbers of type Float.
    private static let exponentsOfSteps = -90.0...90.0
    /// The first trials have this share of a long run, because most of them have a step size that is far off.
    private static let shareOfFirstTrials = 0.0625
    /// The best step size falls about like 1 / sqrt(rows), so it halves for trials that are this much longer.
    private static let lengthsPerHalving = 4.0
    /// The steps of each worker in the run that shows a configuration's delays. In fewer, the start would dominate
    /// them.
    private static let stepsOfDelays = (least: 64.0, usual: 256.0)
    /// A trial with this step size ends at the loss of the first model.
    private static let negligibleStepSize = 1e-30

    let configs: [Config]
    let ledger: Ledger
    let queue: TrialQueue
    private var trials: any StudyTrials { ledger.trials }

    // MARK: Losses

    /// The losses at each place, for the first `seeds` seeds. That of a diverged trial is infinite.
    ///
    /// `likelyNext` has places of the same length and delay that the search may need later, the likeliest first.
    func losses(of config: Config, at places: [Place], seeds: Int, likelyNext: @autoclosure () -> [Place] = []) throws
        -> [[Double]]
    {
        for place in places { config.losses.enter(at: place, seeds: seeds) }
        let missing = config.losses.missing(at: places, seeds: seeds)
        if !missing.isEmpty {
            // A constant delay is a histogram with one pair of a tau and its count.
            let delays = try places[0].tau.map { [[$0, 1]] } ?? delays(of: config)
            let order = TrialOrder(config: config, trials: missing, delays: delays)
            try queue.wait(for: order, likelyNext: config.losses.missing(at: likelyNext(), seeds: seeds))
        }
        return places.map { config.losses.table[$0].losses.prefix(seeds).map { $0 ?? .infinity } }
    }

    func median(of config: Config, at place: Place, seeds: Int = Seeds.fewest) throws -> Double {
        try losses(of: config, at: [place], seeds: seeds)[0].midpointMedian ?? .infinity
    }

    /// The loss of the best constant prediction, or of the first model if that is lower.
    func firstLoss(of config: Config) throws -> Double {
        if let constant = config.plan.constantLoss, !config.plan.continuesModel { return constant }
        let place = Place(rows: config.plan.fewestRows, stepSize: Self.negligibleStepSize)
        return min(config.plan.constantLoss ?? .infinity, try median(of: config, at: place, seeds: 1))
    }

    /// The delays that one thread replays for a configuration; nil if its own workers make its trials.
    private func delays(of config: Config) throws -> StudyTrials.Delays? {
        let plan = config.plan
        guard plan.isReplayed else { return nil }
        if !plan.hasDelays { return TrialRecipe.noDelays }
        if config.losses.table.delays == nil {
            // Real workers need longer than simulated ones to show their usual delays.
            let usual = max(Self.stepsOfDelays.usual * plan.fewestRows, plan.isModelled ? 0 : plan.epochRows)
            let rows = max(min(config.rows, usual), Self.stepsOfDelays.least * plan.fewestRows)
            try queue.allowAlone(seconds: ledger.secondsOfRun(config, rows: rows))
            config.losses.table.delays = try trials.time(config, rows: rows, seconds: nil, forSpeed: false).delays ?? []
        }
        // An empty histogram means that the timed run has recorded no delays.
        let counted = (config.losses.table.delays ?? []).filter { $0.count == 2 && $0[1] > 0 }
        return counted.isEmpty ? nil : counted
    }

    // MARK: Step sizes

    /// The step size with the lowest median loss, followed by the next smaller and the next larger one. It moves along
    /// `grid` from that of `start`.
    func bestSteps(of config: Config, from start: Place, seeds: Int = Seeds.fewest, on grid: Grid = .powersOfTwo) throws
        -> [Place]
    {
        if config.plan.hasGivenStep {
            return [Place(rows: start.rows, stepSize: try trials.givenStep(of: config), tau: start.tau)]
        }
        let unit = grid.rawValue
        let limits = Self.exponentsOfSteps
        var exponent = min(limits.upperBound, max(limits.lowerBound, unit * (log2(start.stepSize) / unit).rounded()))
        func place(moved moves: Double) -> Place {
            let moved = exponent + moves * unit
            // Users type these step sizes to repeat a trial, so a half step has few digits.
            let stepSize = moved == moved.rounded() ? exp2(moved) : StepSize.rounded(exp2(moved))
            return Place(rows: start.rows, stepSize: stepSize, tau: start.tau)
        }
        // Until the first move, the search may go either way. Then this holds only the direction of the latest move.
        var directions = [1.0, -1]
        for _ in 0..<Self.mostMoves {
            let ahead = Self.movesAhead.flatMap { moves in directions.map { $0 * moves } }
            let medians = try losses(of: config, at: [-1, 0, 1].map(place), seeds: seeds, likelyNext: ahead.map(place))
                .compactMap(\.midpointMedian)
            let (smaller, current, larger) = (medians[0], medians[1], medians[2])
            if smaller < min(current, larger) || current == .infinity {
                directions = [-1]
            } else if larger < current {
                directions = [1]
            } else {
                break
            }
            exponent += directions[0] * unit
        }
        return [0, -1, 1].map(place)
    }

    /// Where the searches of a table begin: at the best step size of one seed in short trials. The search for it starts
    /// at the step size `auto`, times the factor by which the single worker's best step size differs from its `auto`.
    func firstPlace(of config: Config) throws -> Place {
        // Configurations that share a table must begin at the same place, so the first of them decides.
        let owner = configs.first { $0.losses === config.losses } ?? config
        let single = owner.single
        var step = owner.plan.automaticStep
        if single.losses !== owner.losses && single.plan.hasTrials && !config.plan.hasGivenStep {
            step *= try firstPlace(of: single).stepSize / single.plan.automaticStep
        }
        let start = Place(rows: owner.plan.rungRows(atMost: Self.shareOfFirstTrials * owner.rows), stepSize: step)
        return try bestSteps(of: config, from: start, seeds: 1)[0]
    }

    /// The best step size of one seed for trials of this length.
    func guess(for config: Config, rows: Double) throws -> Place {
        let first = try firstPlace(of: config)
        let isMuchLonger = rows > Self.lengthsPerHalving * first.rows
        let start = Place(rows: rows, stepSize: isMuchLonger ? first.stepSize / 2 : first.stepSize)
        return try bestSteps(of: config, from: start, seeds: 1)[0]
    }

    /// The best step size for a long run of `rows`, among those at which no seed has diverged.
    func tuning(of config: Config, rows: Double) throws -> (tuning: StepSizeTuning, loss: Double) {
        var tried = try bestSteps(of: config, from: guess(for: config, rows: rows))
        var best = tried[0]
        // A neural network can blow up, and yet end at a finite loss. So a trial counts as diverged if it ends above
        // both of these: halfway between the first loss and the best median, and 50 percent above that median.
        let lowest = try median(of: config, at: best)
        let limit = max((try firstLoss(of: config) + lowest) / 2, lowest + abs(lowest) / 2)
        func diverges(_ places: [Place], seeds: Int) throws -> Bool {
            try losses(of: config, at: places, seeds: seeds).joined().contains { $0 > limit }
        }
        // If the best step size or the next larger one diverges, halve it until more seeds show that it is safe.
        if try !config.plan.hasGivenStep && diverges([best, tried[2]], seeds: Seeds.fewest) {
            // Once the median exceeds the limit, too, the steps have become too small, and halving ends.
            while try diverges([best], seeds: Seeds.atEdgeOfStability(of: config)),
                try median(of: config, at: best) <= limit, tried.count < Self.mostMoves
            {
                best.stepSize /= 2
                tried.append(Place(rows: rows, stepSize: best.stepSize / 2))
            }
        }
        let schedule = StepSize(nil, annealing: .linear()).description
        func summary(_ place: Place) throws -> StepSizeTuning.Trial {
            StepSizeTuning.Trial(stepSize: place.stepSize, schedule: schedule, loss: try median(of: config, at: place))
        }
        tried.sort { $0.stepSize < $1.stepSize }
        var tuning = try StepSizeTuning(tried.map(summary), best: summary(best), seed: config.plan.seed)
        tuning.byTestRows = config.plan.target.isOnTestRows ? true : nil
        return (tuning, try median(of: config, at: best))
    }
}

extension ConfigPlan {
    /// The greatest length of 2^k epochs within `rows`, but at least one step of each worker.
    func rungRows(atMost rows: Double) -> Double {
        epochRows * exp2(max(log2(rows / epochRows).rounded(.down), log2(fewestRows / epochRows).rounded(.up)))
    }
}
