import Histogram
internal import Platform

/// The staleness of a run in updates: its distribution over all workers and for each worker, and related figures.
public struct StalenessSummary: Codable, Sendable, Equatable {
    /// How staleness was measured.
    public enum Method: String, CaseIterable, Codable, Sendable {
        /// Every update was recorded. Their order comes from a lock or from stamped times.
        case exact
        /// Updates in short windows of time were stamped. The others are estimated from the workers' logs.
        case sampled
        /// The algorithm is serial or has one worker, so every gradient is computed at the newest model.
        case serial
        /// Each worker averages its own model with its neighbours' models of the same iteration, so no model is stale.
        case inStep
        /// Nothing was recorded.
        case off
    }

    /// What the distributions count.
    public enum Counted: String, CaseIterable, Codable, Sendable {
        /// tau: the number of updates of the model between the read for a gradient and the update that applies this
        /// gradient.
        case staleness
        /// Merge delay: the number of updates that other replicas of the model had made, and that a replica had not
        /// merged yet. This is not the same as tau.
        case mergeDelay = "merge-delay"
        /// The number of iterations by which a neighbour's model was behind when a worker mixed it in.
        case neighbourAge = "neighbour-age"
        /// How often others averaged with a worker's model between its read and its step. Only records of `ad-psgd`
        /// from before 0.11 have this in place of tau.
        case averagings

        /// What tables call this count.
        package var name: String {
            switch self {
            case .staleness: "staleness"
            case .mergeDelay: "merge delay"
            case .neighbourAge: "neighbour age"
            case .averagings: "missed averagings"
            }
        }

        package var unit: String {
            switch self {
            case .staleness, .mergeDelay: "updates"
            case .neighbourAge: "iterations of a neighbour"
            case .averagings: "averagings of a worker's own model"
            }
        }
    }

    /// Mean, percentiles and maximum of one distribution. If nothing was recorded, they are 0, and null in JSON.
    public struct Distribution: Codable, Sendable, Equatable {
        /// The worker whose updates were counted. Nil unless the distribution is that of one worker.
        public var rank: Int?
        /// The server whose updates were counted. Nil unless the distribution is that of one server.
        public var server: Int?
        /// The number of recorded updates.
        public var count: UInt64 = 0
        /// The mean of the recorded values, in updates.
        public var mean: Double = 0
        /// The median, in updates.
        public var p50: UInt64 = 0
        /// The 90th percentile, in updates.
        public var p90: UInt64 = 0
        /// The 99th percentile, in updates.
        public var p99: UInt64 = 0
        /// The largest recorded value, in updates.
        public var max: UInt64 = 0
        /// Pairs [value, count] in increasing order of value, without counts of 0. Values below 2,048 are exact, larger
        /// ones to 0.1 percent.
        public var histogram: [[UInt64]] = []

        package init(_ recorder: StalenessRecorder, rank: Int? = nil) {
            self.rank = rank
            guard recorder.count > 0 else { return }
            count = recorder.count
            mean = Double(recorder.sum) / Double(recorder.count)
            max = recorder.maximum
            // The histogram names a bucket of large values by its upper edge, which may be above the largest recorded
            // value.
            let values = recorder.histogram
            p50 = Swift.min(values.valueAtPercentile(50), max)
            p90 = Swift.min(values.valueAtPercentile(90), max)
            p99 = Swift.min(values.valueAtPercentile(99), max)
            histogram = values.recordedValues().map { [Swift.min($0.value, max), $0.count] }
        }

        private enum CodingKeys: String, CodingKey {
            case rank, server, count, mean, p50, p90, p99, max, histogram
        }

        public init(from decoder: any Decoder) throws {
            let container = try decoder.container(keyedBy: CodingKeys.self)
            rank = try container.decodeIfPresent(Int.self, forKey: .rank)
            server = try container.decodeIfPresent(Int.self, forKey: .server)
            count = try container.decode(UInt64.self, forKey: .count)
            mean = try container.decodeIfPresent(Double.self, forKey: .mean) ?? 0
            p50 = try container.decodeIfPresent(UInt64.self, forKey: .p50) ?? 0
            p90 = try container.decodeIfPresent(UInt64.self, forKey: .p90) ?? 0
            p99 = try container.decodeIfPresent(UInt64.self, forKey: .p99) ?? 0
            max = try container.decodeIfPresent(UInt64.self, forKey: .max) ?? 0
            histogram = try container.decode([[UInt64]].self, forKey: .histogram)
        }

        /// Encodes null for all statistics if nothing was recorded.
        public func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encodeIfPresent(rank, forKey: .rank)
            try container.encodeIfPresent(server, forKey: .server)
            try container.encode(count, forKey: .count)
            let hasFigures = count > 0
            try container.encode(hasFigures ? mean : nil, forKey: .mean)
            for (value, key) in [(p50, CodingKeys.p50), (p90, .p90), (p99, .p99), (max, .max)] {
                try container.encode(hasFigures ? value : nil, forKey: key)
            }
            try container.encode(histogram, forKey: .histogram)
        }
    }

    /// The staleness recorded in one period of a run.
    public struct Period: Codable, Sendable, Equatable {
        /// The number of updates of the model from the start of the run to the end of the period.
        public var updates: UInt64
        /// The number of updates recorded in the period.
        public var count: UInt64
        /// The mean staleness of these updates; nil if none was recorded.
        public var mean: Double?

        package init(updates: UInt64, count: UInt64, mean: Double?) {
            self.updates = updates
            self.count = count
            self.mean = mean
        }
    }

    /// Updates that waited about equally long for a lock.
    public struct LockWait: Codable, Sendable, Equatable {
        /// The lower edge of the bin: the updates waited at least this long, and less than twice as long. 0 for waits
        /// too short to measure.
        public var atLeastSeconds: Double
        /// The number of updates with such a wait.
        public var count: UInt64
        /// The mean tau of these updates.
        public var meanStaleness: Double

        package init(atLeastSeconds: Double, count: UInt64, meanStaleness: Double) {
            self.atLeastSeconds = atLeastSeconds
            self.count = count
            self.meanStaleness = meanStaleness
        }
    }

    /// The age of a neighbour's models when a worker mixed them in.
    public struct Neighbour: Codable, Sendable, Equatable {
        /// The rank that mixed the models in.
        public var worker: Int
        /// The rank that sent the models.
        public var neighbour: Int
        /// The number of models that were mixed in.
        public var count: UInt64
        /// The mean number of iterations by which these models were behind the worker's own.
        public var mean: Double
        /// The most iterations by which such a model was behind the worker's own.
        public var max: UInt64

        package init(worker: Int, neighbour: Int, count: UInt64, mean: Double, max: UInt64) {
            self.worker = worker
            self.neighbour = neighbour
            self.count = count
            self.mean = mean
            self.max = max
        }
    }

    /// How the staleness was measured.
    public var method: Method
    /// The sampling period: about one update in this many was stamped; 1 for `exact` and `serial`. If it is above 1,
    /// the distributions are estimates for all updates.
    public var every: Int
    /// What the distributions below and `delayedBy` count.
    public var counts = Counted.staleness {
        didSet { if counts != .staleness { fit = nil } }
    }
    /// The distribution over all workers.
    public var all: Distribution
    /// The probability distribution that was fitted to `all`; nil if tau was not measured.
    public var fit: Fit?
    /// For workers without a lock: the updates of others that began to write before an update did, and had not finished
    /// when its read began. Under a lock this equals tau, and is nil.
    public var overlap: Distribution?
    /// The correlation between the tau of an update and that of the same worker's next one; nil if tau never varied, or
    /// if it is unknown.
    public var successiveCorrelation: Double?
    /// The mean split by cause; nil if the causes were not told apart.
    public var parts: StalenessParts?
    /// For a run whose updates were all stamped: what the `sampled` method would have reported. It is only computed on
    /// request, and not stored in records.
    package var estimatedParts: StalenessParts?
    /// The distribution of each worker. Empty for a log that names no workers.
    public var perWorker: [Distribution]
    /// The number that another program's log gives each of `perWorker`; nil if these are 0, 1, 2 and so on.
    package var workerIDs: [Int]?
    /// The number of updates that other workers made during one read of the model. If the model is split over several
    /// servers, it is the difference between the newest and the oldest version that one read found.
    public var readSpan: Distribution?
    /// Row i, column j: updates by rank j between the reads and the writes of rank i. The sum of a row is the staleness
    /// of all updates by that rank.
    public var delayedBy: [[UInt64]]?
    /// The number of updates that `delayedBy` covers, for algorithms that record which worker made each update.
    public var delayedByCount: UInt64?
    /// For workers with their own models: the age of their neighbours' models, by worker and neighbour.
    public var perNeighbour: [Neighbour]?
    /// For a model on several servers: the distribution over all workers' updates, by server.
    public var perServer: [Distribution]?
    /// For a model on several servers: the number of reads of the model.
    public var reads: UInt64?
    /// The number of `reads` that saw different update counts on different servers.
    public var tornReads: UInt64?
    /// The mean number of gradients in flight when an update is applied, including its own.
    public var concurrencyMean: Double?
    /// The most gradients that were in flight at an update, including its own.
    public var concurrencyMax: Int?
    /// The average time from a read to its update; nil unless the clock is modelled, or time stamps were kept.
    public var meanSecondsUnderWay: Double?
    /// The mean staleness between successive evaluations. If there are many evaluations, a period covers several of
    /// them.
    public var overTime: [Period]?
    /// A sample of the updates that waited for a lock, by the length of the wait.
    public var lockWaits: [LockWait]?
    /// The part of the mean staleness that arose while workers waited for the lock. Its share of tau is estimated
    /// from the same sample as `lockWaits`.
    public var waitingForLock: StalenessParts.Mean?
    /// The staleness of pinned workers, grouped by last-level cache.
    public var perCache: [Group]?
    /// The staleness of pinned workers, grouped by NUMA node.
    public var perNode: [Group]?
    /// True if there were more workers than cores. The staleness then mostly reflects the operating system's
    /// scheduling.
    public var takesTurns: Bool?
    /// True if the statistics cover only the time in which all workers were training.
    public var whileAllWork: Bool?
    /// The share of a worker's time between the start of a read and the start of the write, in stamped updates. If
    /// workers are always busy, their mean staleness is about N - 1 times this share.
    public var shareReadToWrite: Double?
    /// The share of a worker's time in which a given other worker was training, too, averaged over the other workers.
    /// It is below 1, because workers do not start and finish at the same time.
    public var shareTogether: Double?
    /// The source of the time stamps.
    public var clock: String?
    /// The share of the writes to single coordinates that another worker overwrote. It is counted in a short pass after
    /// the run.
    public var lostUpdateRate: Double?
    /// The number of writes in that pass. It is 0, and the share is nil, if no pass resembled the run.
    public var lostUpdateSamples: UInt64?
    /// The share of throughput that recording staleness costs.
    public var measurementCost: MeasurementCost?

    package init(method: Method, every: Int, recorders: [StalenessRecorder], readSpans: [StalenessRecorder] = []) {
        self.init(.staleness, method: method, every: every, recorders: recorders, readSpans: readSpans)
        fitLaw()
    }

    /// Summarises the recorders of all workers, without a fitted distribution. `fitLaw` adds that.
    package init(
        _ counts: Counted, method: Method, every: Int, recorders: [StalenessRecorder],
        readSpans: [StalenessRecorder] = []
    ) {
        self.counts = counts
        self.method = method
        self.every = every
        let merged = StalenessRecorder(all: recorders)
        all = Distribution(merged)
        let blocks = Blocks.map(of: recorders.count, length: 4) { $0.map { Distribution(recorders[$0], rank: $0) } }
        perWorker = Array(blocks.joined())
        // Each unit of tau is one update during which a gradient was in flight. The 1 is the update's own gradient.
        if merged.count > 0 { concurrencyMean = Double(merged.sum) / Double(merged.count) + 1 }
        if !readSpans.isEmpty { readSpan = Distribution(StalenessRecorder(all: readSpans)) }
    }

    /// Sets `fit`, if tau was measured. A wide histogram takes tenths of a second, however short the run was. A study
    /// would mistake that for slow training, so its timings and repeats do not call this.
    package mutating func fitLaw() {
        guard countsTau, method == .exact || method == .sampled else { return }
        fit = DelayFitter(all, every: every).fit
    }

    /// The run record stores the fields of `all` directly in this object, not in a nested one.
    private enum CodingKeys: String, CodingKey {
        case method, every, perWorker, readSpan, delayedBy, shareReadToWrite, shareTogether, clock
        case lostUpdateRate, lostUpdateSamples, measurementCost, fit
        case delayedByCount, perServer, reads, tornReads, concurrencyMean, concurrencyMax, meanSecondsUnderWay, overTime
        case lockWaits, perNeighbour, parts, counts, waitingForLock, perCache, perNode, takesTurns, whileAllWork
        case workerIDs, overlap, successiveCorrelation
    }

    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        method = try container.decode(Method.self, forKey: .method)
        every = try container.decode(Int.self, forKey: .every)
        counts = try container.decodeIfPresent(Counted.self, forKey: .counts) ?? .staleness
        all = try Distribution(from: decoder)
        fit = try container.decodeIfPresent(Fit.self, forKey: .fit)
        overlap = try container.decodeIfPresent(Distribution.self, forKey: .overlap)
        successiveCorrelation = try container.decodeIfPresent(Double.self, forKey: .successiveCorrelation)
        perWorker = try container.decode([Distribution].self, forKey: .perWorker)
        workerIDs = try container.decodeIfPresent([Int].self, forKey: .workerIDs)
        readSpan = try container.decodeIfPresent(Distribution.self, forKey: .readSpan)
        delayedBy = try container.decodeIfPresent([[UInt64]].self, forKey: .delayedBy)
        shareReadToWrite = try container.decodeIfPresent(Double.self, forKey: .shareReadToWrite)
        shareTogether = try container.decodeIfPresent(Double.self, forKey: .shareTogether)
        clock = try container.decodeIfPresent(String.self, forKey: .clock)
        lostUpdateRate = try container.decodeIfPresent(Double.self, forKey: .lostUpdateRate)
        lostUpdateSamples = try container.decodeIfPresent(UInt64.self, forKey: .lostUpdateSamples)
        measurementCost = try container.decodeIfPresent(MeasurementCost.self, forKey: .measurementCost)
        delayedByCount = try container.decodeIfPresent(UInt64.self, forKey: .delayedByCount)
        perServer = try container.decodeIfPresent([Distribution].self, forKey: .perServer)
        reads = try container.decodeIfPresent(UInt64.self, forKey: .reads)
        tornReads = try container.decodeIfPresent(UInt64.self, forKey: .tornReads)
        concurrencyMean = try container.decodeIfPresent(Double.self, forKey: .concurrencyMean)
        concurrencyMax = try container.decodeIfPresent(Int.self, forKey: .concurrencyMax)
        meanSecondsUnderWay = try container.decodeIfPresent(Double.self, forKey: .meanSecondsUnderWay)
        overTime = try container.decodeIfPresent([Period].self, forKey: .overTime)
        lockWaits = try container.decodeIfPresent([LockWait].self, forKey: .lockWaits)
        perNeighbour = try container.decodeIfPresent([Neighbour].self, forKey: .perNeighbour)
        parts = try container.decodeIfPresent(StalenessParts.self, forKey: .parts)
        waitingForLock = try container.decodeIfPresent(StalenessParts.Mean.self, forKey: .waitingForLock)
        perCache = try container.decodeIfPresent([Group].self, forKey: .perCache)
        perNode = try container.decodeIfPresent([Group].self, forKey: .perNode)
        takesTurns = try container.decodeIfPresent(Bool.self, forKey: .takesTurns)
        whileAllWork = try container.decodeIfPresent(Bool.self, forKey: .whileAllWork)
    }

    public func encode(to encoder: any Encoder) throws {
        try all.encode(to: encoder)
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(method, forKey: .method)
        try container.encode(every, forKey: .every)
        try container.encode(counts, forKey: .counts)
        try container.encodeIfPresent(fit, forKey: .fit)
        try container.encodeIfPresent(overlap, forKey: .overlap)
        try container.encodeIfPresent(successiveCorrelation, forKey: .successiveCorrelation)
        try container.encode(perWorker, forKey: .perWorker)
        try container.encodeIfPresent(workerIDs, forKey: .workerIDs)
        try container.encodeIfPresent(readSpan, forKey: .readSpan)
        try container.encodeIfPresent(delayedBy, forKey: .delayedBy)
        try container.encodeIfPresent(shareReadToWrite, forKey: .shareReadToWrite)
        try container.encodeIfPresent(shareTogether, forKey: .shareTogether)
        try container.encodeIfPresent(clock, forKey: .clock)
        // Programs expect both keys together, so an unknown share is written as null.
        if lostUpdateRate != nil || lostUpdateSamples != nil {
            try container.encode(lostUpdateRate, forKey: .lostUpdateRate)
        }
        try container.encodeIfPresent(lostUpdateSamples, forKey: .lostUpdateSamples)
        try container.encodeIfPresent(measurementCost, forKey: .measurementCost)
        try container.encodeIfPresent(delayedByCount, forKey: .delayedByCount)
        try container.encodeIfPresent(perServer, forKey: .perServer)
        try container.encodeIfPresent(reads, forKey: .reads)
        try container.encodeIfPresent(tornReads, forKey: .tornReads)
        try container.encodeIfPresent(concurrencyMean, forKey: .concurrencyMean)
        try container.encodeIfPresent(concurrencyMax, forKey: .concurrencyMax)
        try container.encodeIfPresent(meanSecondsUnderWay, forKey: .meanSecondsUnderWay)
        try container.encodeIfPresent(overTime, forKey: .overTime)
        try container.encodeIfPresent(lockWaits, forKey: .lockWaits)
        try container.encodeIfPresent(perNeighbour, forKey: .perNeighbour)
        try container.encodeIfPresent(parts, forKey: .parts)
        try container.encodeIfPresent(waitingForLock, forKey: .waitingForLock)
        try container.encodeIfPresent(perCache, forKey: .perCache)
        try container.encodeIfPresent(perNode, forKey: .perNode)
        try container.encodeIfPresent(takesTurns, forKey: .takesTurns)
        try container.encodeIfPresent(whileAllWork, forKey: .whileAllWork)
    }
}

/// The cost of recording staleness, measured in pairs of passes with and without it. The order within a pair
/// alternates.
public struct MeasurementCost: Codable, Sendable, Equatable {
    /// 1 - (updates per second with recording) / (updates per second without), the median over the pairs. The machine's
    /// speed drifts, but is about the same for both passes of a pair. Noise can make the share negative.
    package var shareOfThroughput: Double
    /// The quartiles of this share over the pairs, which show how much noise there is.
    package var lowerQuartile: Double
    package var upperQuartile: Double
    package var pairs: Int

    /// The approximate standard error of the median, estimated from the quartiles under a normal distribution.
    /// That error is 1.253 sigma / sqrt(n), and the quartiles are 1.349 sigma apart: 1.253 / 1.349 = 0.93.
    package var standardError: Double { 0.93 * (upperQuartile - lowerQuartile) / Double(pairs).squareRoot() }
    /// Whether the measurement is precise enough to report: two standard errors are at most 2 percent of the
    /// throughput.
    package var isTelling: Bool { standardError <= 0.01 }

    /// Takes the seconds of both passes of each pair. There must be at least one pair.
    package init(secondsWith: [Double], secondsWithout: [Double]) {
        precondition(!secondsWith.isEmpty && secondsWith.count == secondsWithout.count, "passes must come in pairs")
        let sorted = zip(secondsWith, secondsWithout).map { 1 - $1 / $0 }.sorted()
        shareOfThroughput = sorted.median!
        lowerQuartile = sorted[sorted.count / 4]
        upperQuartile = sorted[(3 * sorted.count) / 4]
        pairs = sorted.count
    }
}

/// The mean staleness in updates, by cause. The parts add up to the total.
public struct StalenessParts: Codable, Sendable, Equatable {
    /// A mean over all updates of the run.
    public struct Mean: Codable, Sendable, Equatable {
        /// The mean staleness, in updates.
        public var meanUpdates: Double
        /// The standard error of this estimate, relative to the exact mean of the same run. Only several runs can tell
        /// how much runs differ from each other.
        public var standardErrorUpdates: Double

        package init(_ mean: Double, standardError: Double) {
            meanUpdates = mean
            standardErrorUpdates = standardError
        }
    }

    /// Staleness because other workers update the model while this one computes.
    public var concurrency: Mean
    /// Staleness because the operating system took this worker off its core between the read and the write of an
    /// update, and the others continued.
    public var interruption: Mean
    /// The staleness from both causes together.
    public var total: Mean
    /// The number of updates that were interrupted.
    public var interruptedUpdates: UInt64

    init(concurrency: Mean, interruption: Mean, total: Mean, interruptedUpdates: UInt64) {
        self.concurrency = concurrency
        self.interruption = interruption
        self.total = total
        self.interruptedUpdates = interruptedUpdates
    }

    /// The parts for `count` updates whose staleness is known exactly and adds up to `sum`. `interrupted` has the count
    /// and the staleness sum of the interrupted updates.
    ///
    /// Concurrency is the mean staleness of the updates that were not interrupted. Interruption is the rest of the
    /// total mean. All standard errors are 0. Nil if `count` is 0.
    package init?(count: UInt64, sum: UInt64, interrupted: (count: UInt64, sum: UInt64)) {
        guard count > 0 else { return nil }
        let total = Double(sum) / Double(count)
        let others = count - interrupted.count
        let concurrency = others > 0 ? min(total, Double(sum - interrupted.sum) / Double(others)) : 0
        self.init(
            concurrency: Mean(concurrency, standardError: 0), interruption: Mean(total - concurrency, standardError: 0),
            total: Mean(total, standardError: 0), interruptedUpdates: interrupted.count)
    }

    /// Returns these parts, adjusted so that their total is `mean`. The adjustment only makes up for the rounding of
    /// counts.
    func adding(upTo mean: Double) -> StalenessParts {
        var parts = self
        parts.total.meanUpdates = mean
        parts.concurrency.meanUpdates = max(0, mean - interruption.meanUpdates)
        parts.interruption.meanUpdates = mean - parts.concurrency.meanUpdates
        return parts
    }
}

/// The mean staleness of consecutive periods of a run. If there are more than 512, neighbouring periods are joined.
///
/// A period consists of stretches. A stretch is the training between two evaluations.
package struct StalenessOverTime: Sendable {
    private static let mostPeriods = 512
    /// The number of recorded updates and the sum of their staleness, at the end of the last stretch.
    private var seen: (count: UInt64, sum: UInt64) = (0, 0)
    private var periods: [(updates: UInt64, count: UInt64, sum: UInt64)] = []
    private var stretchesPerPeriod = 1
    private var stretchesInLastPeriod = 0

    package init() {}

    /// Ends a stretch. The run has made `updates` updates so far, and `recorders` hold all staleness recorded so far.
    package mutating func note(updates: UInt64, _ recorders: [StalenessRecorder]) {
        var count = UInt64(0)
        var sum = UInt64(0)
        for total in recorders.map(\.total) {
            count &+= total.count
            sum &+= total.sum
        }
        note(updates: updates, count: count, sum: sum)
    }

    /// Ends a stretch. The run has made `updates` updates so far. The staleness of `count` of them is known, and adds
    /// up to `sum`. If `sum` is an estimate, it may be slightly less than in the last call.
    package mutating func note(updates: UInt64, count: UInt64, sum: UInt64) {
        let sum = max(sum, seen.sum)
        let stretch = (updates: updates, count: count &- seen.count, sum: sum &- seen.sum)
        seen = (count, sum)
        if stretchesInLastPeriod > 0 && stretchesInLastPeriod < stretchesPerPeriod {
            let last = periods[periods.count - 1]
            periods[periods.count - 1] = (updates, last.count + stretch.count, last.sum &+ stretch.sum)
            stretchesInLastPeriod += 1
            return
        }
        if periods.count == Self.mostPeriods {
            periods = stride(from: 0, to: Self.mostPeriods, by: 2).map { index in
                let (earlier, later) = (periods[index], periods[index + 1])
                return (updates: later.updates, count: earlier.count + later.count, sum: earlier.sum &+ later.sum)
            }
            stretchesPerPeriod *= 2
        }
        periods.append(stretch)
        stretchesInLastPeriod = 1
    }

    package var summary: [StalenessSummary.Period] {
        periods.map {
            StalenessSummary.Period(
                updates: $0.updates, count: $0.count, mean: $0.count > 0 ? Double($0.sum) / Double($0.count) : nil)
        }
    }
}
