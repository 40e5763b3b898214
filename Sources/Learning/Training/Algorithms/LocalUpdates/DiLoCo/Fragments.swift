// Averages the model of diloco in parts, while training continues (Douillard et al. 2025). The thread of each rank runs
// this code.

internal import Collectives
internal import Messaging
internal import Platform

/// Streaming DiLoCo, which averages the model in parts while training continues.
///
/// The parameters are cut into F equal ranges. Each range is averaged once in H steps, at evenly spaced times. Its
/// outer step follows `delay` steps later, and x in this range becomes alpha x + (1 - alpha) times the result of that
/// step.
///
/// Communication overlaps with computation only in modelled time: an exchange really completes at once, and the clock
/// then lets the next steps start when the exchange started. Exchanges do not overlap each other.
struct Fragments: Sendable {
    static let settings = [
        SettingFacts("fragments", default: nil, "F, parts of the model that are averaged in turn. Default: 1"),
        SettingFacts("delay", default: nil, "steps that continue while a part travels, at most H. Default: 0"),
        SettingFacts(
            "mix", default: nil,
            "alpha, the share of its own part that a worker keeps. Default: 0.5 with a delay, otherwise 0"),
    ]

    private let ranges: [Range<Int>]
    private let reducers: [any Reducer]
    private let period, delay: UInt64
    /// The setting `mix`, alpha.
    private let ownShare: Float
    /// Whether this differs from plain diloco.
    let isStreaming: Bool

    /// F, the number of ranges that the settings ask for.
    static func count(in settings: NamedSettings, parameters d: Int) throws(InputError) -> Int {
        var settings = settings
        return try settings.integer("fragments", default: 1, in: 1...d)
    }

    /// Reads the settings of streaming DiLoCo. Returns nil if none of them is given.
    init?(_ settings: inout NamedSettings, _ average: PeriodicAverage, parameters d: Int) throws(InputError) {
        // The two defaults are out of range, and mean that the setting was not given.
        let count = try settings.integer("fragments", default: 0, in: 1...d)
        let delay = try settings.integer("delay", default: -1, in: 0...1_000_000)
        guard count <= average.period && delay <= average.period else {
            throw InputError(
                at: settings.place, found: count > average.period ? "fragments=\(count)" : "delay=\(delay)",
                expected: "at most the period, \(average.period)")
        }
        let mix = try settings.take("mix").map { text throws(InputError) in
            if let share = Float(text), (0...1).contains(share) { return share }
            throw InputError(at: settings.place, found: "mix=\(text)", expected: "mix to be a number from 0 to 1")
        }
        if mix == 0 && delay == average.period {
            throw InputError(
                at: settings.place, found: "mix=0 with a delay of a whole period",
                expected: "more, or no step would count")
        }
        let isAnyGiven = count > 0 || delay >= 0 || mix != nil
        guard isAnyGiven else { return nil }
        let parts = max(1, count)
        ranges = (0..<parts).map { (d * $0 / parts)..<(d * ($0 + 1) / parts) }
        reducers = ranges.map { average.reducer.resized(to: $0.count) }
        period = UInt64(average.period)
        self.delay = UInt64(max(0, delay))
        ownShare = mix ?? (delay > 0 ? 0.5 : 0)
        isStreaming = parts > 1 || delay > 0
    }

    /// One rank's state for one range of the parameters.
    final class Part {
        fileprivate let range: Range<Int>
        fileprivate let reducer: any Reducer
        fileprivate let reduction: any Reduction
        fileprivate let optimizer: any OuterOptimizer
        /// Two vectors for this range of parameters. `start` is its value x_0 after the last outer step, and `mean` is
        /// the workers' mean that is in flight.
        fileprivate let start, mean: Vector
        /// While a mean is in flight: the number of steps that it includes, and its arrival time.
        fileprivate var inFlight: (steps: UInt64, arrival: Double)?
        /// The number of steps that the most recently merged mean included.
        fileprivate var mergedSteps: UInt64 = 0

        fileprivate init(_ range: Range<Int>, _ reducer: any Reducer, _ outer: OuterStep, for worker: RankWorker)
            throws(InputError)
        {
            self.range = range
            self.reducer = reducer
            // `makeReduction` may replace `worker.coded`, so keep the previous part's messages in a list.
            worker.earlierCoded += [worker.coded].compactMap(\.self)
            reduction = try reducer.makeReduction(for: worker)
            optimizer = try outer.makeOptimizer(for: range)
            start = try worker.makeVector(count: range.count)
            mean = try worker.makeVector(count: range.count)
        }
    }

    func makeFractions(_ outer: OuterStep, for worker: RankWorker) throws(InputError) -> [Part] {
        // With a codec or a robust rule, evaluate a separate model instead of x, as `MeanOfChanges` does. That model
        // contains only changes that have passed through the codec or the rule.
        if !reducers[0].isExact { worker.pauses.model = try worker.makeVector() }
        return try zip(ranges, reducers).map { range, reducer throws(InputError) in
            try Part(range, reducer, outer, for: worker)
        }
    }

    func run(_ worker: RankWorker, _ parts: [Part], _ outer: OuterStep, over communicator: Communicator) throws {
        // With a codec or a robust rule, the last step averages all parts, so that the evaluated model has every step.
        let closingStep = reducers[0].isExact ? nil : worker.schedule.stepCount - 1
        for part in parts { part.start.copy(from: worker.x, at: part.range.lowerBound) }
        // The seconds by which exchanges have advanced the rank's clock beyond the end of its last computation. Later
        // computations overlap with this time.
        var lead = 0.0
        func send(_ part: Part, _ step: RankWorker.Step) throws {
            let begin = communicator.dueSeconds
            try computeMean(part, worker, step, over: communicator)
            let arrival = communicator.dueSeconds
            lead += arrival - begin
            part.inFlight = (step.t + 1, arrival)
        }
        func merge(_ part: Part) {
            guard let (steps, arrival) = part.inFlight else { return }
            // A computation that needs this mean cannot have begun before the mean arrived.
            lead = min(lead, communicator.dueSeconds - arrival)
            part.inFlight = nil
            part.mergedSteps = steps
            applyOuterStep(part, outer, to: worker)
        }
        while let step = try worker.nextStep() {
            try worker.computeGradient(lead: &lead)
            if !worker.isServer {
                worker.descend(step.size)
                // x lacks the other N - 1 workers' steps since the oldest of the merged means.
                let oldest = parts.reduce(step.t) { min($0, $1.mergedSteps) }
                worker.recordStaleness(UInt64(worker.workers - 1) * (step.t - oldest))
            }
            let isClosing = step.t == closingStep
            for (index, part) in parts.enumerated() {
                // Part i is sent when (i + 1) / F of the period has passed.
                let isDue = step.t % period + 1 == period * UInt64(index + 1) / UInt64(parts.count)
                if isClosing || isDue {
                    // The previous mean may still be in flight: in the last step, or if the delay is a whole period.
                    merge(part)
                    try send(part, step)
                }
                if let sentAfter = part.inFlight?.steps, isClosing || sentAfter + delay == step.t + 1 { merge(part) }
            }
        }
    }

    /// Sets `part.mean` to the mean of the workers' x in its range, weighted by their rows.
    private func computeMean(
        _ part: Part, _ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator
    )
        throws
    {
        let mean = part.mean
        let isExact = part.reducer.isExact
        mean.copy(from: worker.x, at: part.range.lowerBound)
        // An inexact reducer gets the change since `start`, because its error grows with the vector.
        if !isExact { mean.add(-1, times: part.start) }
        worker.weigh(mean)
        try part.reduction.reduce(mean, of: worker, step: step.t, stepSize: 1, over: communicator)
        if part.reducer.share != 1 { mean.scale(by: part.reducer.share) }
        if !isExact { mean.add(times: part.start) }
    }

    /// Makes the outer step along the mean that has arrived, and mixes its result into the worker's x.
    private func applyOuterStep(_ part: Part, _ outer: OuterStep, to worker: RankWorker) {
        let mean = part.mean
        let offset = part.range.lowerBound
        part.optimizer.move(from: part.start, towards: mean, outer.size, unit: 1)
        part.start.copy(from: mean)
        if worker.pauses.model !== worker.x { worker.pauses.model.copy(at: offset, from: mean) }
        if ownShare > 0 {
            mean.scale(by: 1 - ownShare)
            mean.add(ownShare, times: worker.x, from: offset)
        }
        worker.x.copy(at: offset, from: mean)
    }
}
