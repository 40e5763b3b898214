// Replays delays on a linear model for the searches of a study. Any one thread may use this code.

internal import DataRows
internal import Kernels
internal import Messaging
internal import Platform

/// Makes the steps of `delayed-sgd`, without ranks, a clock or any recording. For single sparse rows, these would take
/// most of the time, and a study makes hundreds of such runs.
struct LinearReplay {
    /// A row is prefetched this many steps before it can be needed, and its position twice as early.
    private static let lookAhead = 8
    /// The delays repeat after this many steps, because drawing one takes as long as a step.
    private static let drawnDelays = 1 << 14
    private static let stepsPerStopCheck = 1 << 16

    let steps: Int
    private let run: RunPlan
    private let problem: LinearProblem
    private let law: DelayLaw
    private let firstStep: Double

    /// Nil unless `run` replays delays on shuffled rows, with plain steps that fall linearly to 0.
    init?(_ run: RunPlan) {
        let options = run.options
        guard let delays = options.attached.delays, let steps = options.steps, let first = options.stepSize.start,
            options.stepSize == StepSize(first, annealing: .linear()), options.order == .shuffled,
            options.stepRule.warmUpEpochs == 0, options.stepRule.warmUpSteps == 0,
            case .derivatives(let problem) = run.storeOfDelayedGradients
        else { return nil }
        self.steps = steps
        self.run = run
        self.problem = problem
        law = DelayLaw(histogram: delays)
        firstStep = first
    }

    /// The final model; nil if a gradient was not finite. Throws `CancellationError` if a stop is requested.
    func parameters(stop: StopRequest) throws -> [Float]? {
        var order = QuickShuffle(count: problem.rowCount, seed: run.options.seed)
        return try parameters(stop: stop) { order.next() }
    }

    @inline(__always) func parameters(stop: StopRequest, nextRow: () -> Int) throws -> [Float]? {
        let x = try Vector(count: problem.parameterCount)
        x.begin(at: try run.startParameters())
        let slots = 1 + min(law.largest, steps) + Self.lookAhead
        let rows = try LinearRowGradients(problem, x: x, slots: slots)
        let delays = (0..<min(steps, Self.drawnDelays)).map { law.delay(UInt64($0), seed: run.options.seed) }
        var announced = (0..<Self.lookAhead).map { _ in nextRow() }
        let fall = firstStep / Double(steps)
        var pending = PendingSteps(count: slots)
        var chosen = 0
        for t in 0..<steps {
            while chosen < min(steps, t + slots) {
                let place = chosen % Self.lookAhead
                rows.put(announced[place], into: pending.last)
                announced[place] = nextRow()
                rows.announce(announced[place])
                pending.add(delay: min(chosen, delays[chosen % Self.drawnDelays]))
                chosen += 1
            }
            while let reader = pending.takeReader() {
                guard rows.compute(reader, at: x, x) else { return nil }
            }
            rows.descend(x, Float(fall * Double(steps - t)), pending.now)
            pending.advance()
            if t.isMultiple(of: Self.stepsPerStopCheck) && stop.isRequested { throw CancellationError() }
        }
        return x.elements
    }
}

/// Takes each row once in each epoch, and shuffles only as far as it is asked. The usual shuffle would take a third of a
/// replay's time.
struct QuickShuffle {
    private var rows: [UInt32]
    private var taken = 0
    private var state: UInt64

    init(count: Int, seed: UInt64) {
        var stream = RandomStream(seed: seed, for: .rowOrder, rank: 0, step: 0)
        rows = Array(0..<UInt32(count))
        state = stream.next()
    }

    @inline(__always) mutating func next() -> Int {
        if taken == rows.count { taken = 0 }
        // Knuth's linear congruential generator. The product uses its high bits, which are the good ones.
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        rows.swapAt(taken, taken + Int(state.multipliedFullWidth(by: UInt64(rows.count - taken)).high))
        taken += 1
        return Int(rows[taken - 1])
    }
}
