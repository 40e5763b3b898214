// Replays delays on a linear model for the searches of a study. Any one thread may use this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// Makes the steps of `delayed-sgd`, without ranks, a clock or any recording. For sparse rows, these would take most of
/// the time, and a study makes hundreds of such runs.
///
/// A step mostly waits for its row to arrive from memory. So runs that differ only in their step sizes share one pass,
/// each in one lane of a SIMD vector.
struct LinearReplay {
    typealias Lanes = SIMD4<Float>

    /// A row is prefetched this many steps before it can be needed, and its position twice as early.
    private static let lookAhead = 8
    /// The delays repeat after this many steps, because drawing one takes as long as a step.
    private static let drawnDelays = 1 << 14
    private static let stepsPerStopCheck = 1 << 10

    let steps: Int
    private let run: RunPlan
    private let problem: LinearProblem
    private let delayLaw: DelayLaw

    /// Nil unless `run` replays delays on shuffled rows, with plain steps that fall linearly to 0.
    init?(_ run: RunPlan) {
        let options = run.options
        guard let delays = options.attached.delays, let steps = options.steps, let first = options.stepSize.start,
            options.stepSize == StepSize(first, annealing: .linear()), options.order == .shuffled,
            options.stepRule.warmUpEpochs == 0, options.stepRule.warmUpSteps == 0,
            !options.stepRule.needsOptimizer, options.stepRule.clipNorm == nil,
            options.batchSize <= RunPlan.mostUnmergedRows, let problem = run.capabilities.linear, !problem.hasPenalty
        else { return nil }
        self.steps = steps
        self.run = run
        self.problem = problem
        delayLaw = DelayLaw(histogram: delays)
    }

    /// The final models, with a lane for each initial step size. Throws `CancellationError` if a stop is requested.
    func models(firstSteps: [Double], stop: StopRequest) throws -> PageBuffer<Lanes> {
        var order = QuickShuffle(count: problem.rowCount, seed: run.options.seed)
        let batch = run.options.batchSize
        // Single rows get a copy of the code without loops over a minibatch, which saves a fifth of the time.
        if batch == 1 { return try models(firstSteps: firstSteps, batch: 1, stop: stop) { order.next() } }
        return try models(firstSteps: firstSteps, batch: batch, stop: stop) { order.next() }
    }

    @inline(__always)
    func models(firstSteps: [Double], batch: Int, stop: StopRequest, nextRow: () -> Int) throws -> PageBuffer<Lanes> {
        let models = try PageBuffer<Lanes>(count: problem.parameterCount, hugePages: true)
        let x = unsafe models.pointer
        for (j, start) in try run.startParameters().enumerated() { unsafe x[j] = Lanes(repeating: start) }
        var initialSizePerRow = Lanes.zero
        for (lane, first) in firstSteps.enumerated() { initialSizePerRow[lane] = Float(first / Double(batch)) }
        let rows = unsafe problem.train.rows
        let loss = problem.objective.loss
        let intercept = unsafe problem.objective.intercept ? x + problem.train.featureCount : nil
        // A step gets its slot early enough for the longest delay, and for prefetching its rows.
        let slotCount = 1 + min(delayLaw.largest, steps) + Self.lookAhead
        // The minibatches of the pending steps, with their derivatives once they have read the model.
        var pendingRows = Array(repeating: (row: 0, derivatives: Lanes.zero), count: slotCount * batch)
        let delays = (0..<min(steps, Self.drawnDelays)).map { delayLaw.delay(UInt64($0), seed: run.options.seed) }
        // A ring of the next rows, whose positions are being prefetched. The earliest is at `head`.
        var upcomingRows = (0..<Self.lookAhead).map { _ in nextRow() }
        var head = 0
        var pending = PendingSteps(count: slotCount)
        var chosenSteps = 0
        for t in 0..<steps {
            // Choose the rows and the delays of later steps. `pending.last` is the slot that is filled next.
            while chosenSteps < min(steps, t + slotCount) {
                for i in 0..<batch {
                    pendingRows[pending.last * batch + i].row = upcomingRows[head]
                    unsafe rows.prefetch(upcomingRows[head]..<upcomingRows[head] + 1)
                    upcomingRows[head] = nextRow()
                    unsafe prefetchForReading(rows.rowOffsets + upcomingRows[head])
                    head = (head + 1) % Self.lookAhead
                }
                pending.add(delay: min(chosenSteps, delays[chosenSteps % Self.drawnDelays]))
                chosenSteps += 1
            }
            // Compute the derivatives of the steps that read the model now.
            while let reader = pending.takeReader() {
                for i in 0..<batch {
                    let place = reader * batch + i
                    let row = pendingRows[place].row
                    // z is the row's score in each lane's model.
                    var z = unsafe intercept?.pointee ?? .zero
                    for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                        unsafe z += rows.values[k] * x[Int(rows.indices[k])]
                    }
                    let label = unsafe rows.labels[row]
                    // Unlike a loop over the lanes, this becomes vector code.
                    pendingRows[place].derivatives = Lanes(
                        loss.derivative(z.x, label), loss.derivative(z.y, label),
                        loss.derivative(z.z, label), loss.derivative(z.w, label))
                }
            }
            // Apply step t, whose size falls linearly to 0.
            let sizes = Float(steps - t) / Float(steps) * initialSizePerRow
            for i in 0..<batch {
                let (row, derivatives) = pendingRows[pending.now * batch + i]
                let change = sizes * derivatives
                for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                    unsafe x[Int(rows.indices[k])] -= rows.values[k] * change
                }
                unsafe intercept?.pointee -= change
            }
            pending.advance()
            if t.isMultiple(of: Self.stepsPerStopCheck) && stop.isRequested { throw CancellationError() }
        }
        return models
    }
}

extension PageBuffer<LinearReplay.Lanes> {
    /// The parameters in one lane; nil if one is not finite.
    func model(inLane lane: Int) -> [Float]? {
        let x = unsafe pointer
        let parameters = (0..<count).map { unsafe x[$0][lane] }
        return parameters.allSatisfy(\.isFinite) ? parameters : nil
    }
}

/// Takes each row once in each epoch, and shuffles only as far as it is asked. The usual shuffle would take a third of
/// a replay's time.
struct QuickShuffle {
    /// The first `shuffled` rows are in their final order for this epoch, and the first `taken` have been returned.
    private var rows: [UInt32]
    private var taken = 0
    private var shuffled = 0
    private var state: UInt64

    init(count: Int, seed: UInt64) {
        var stream = RandomStream(seed: seed, for: .rowOrder, rank: 0, step: 0)
        rows = Array(0..<UInt32(count))
        state = stream.next()
    }

    @inline(__always) mutating func next() -> Int {
        if taken == shuffled { shuffleMore() }
        taken += 1
        return Int(rows[taken - 1])
    }

    /// Shuffles 256 rows at a time, so that their cache misses overlap.
    private mutating func shuffleMore() {
        if taken == rows.count { taken = 0 }
        shuffled = min(rows.count, taken + 256)
        // A copy of the generator makes the same draws first, to prefetch the rows that will be swapped.
        var ahead = state
        unsafe rows.withUnsafeBufferPointer { [taken, shuffled] rows in
            for place in taken..<shuffled {
                unsafe prefetchForWriting(rows.baseAddress! + Self.draw(from: place..<rows.count, &ahead))
            }
        }
        for place in taken..<shuffled { rows.swapAt(place, Self.draw(from: place..<rows.count, &state)) }
    }

    /// Knuth's linear congruential generator. The product uses its high bits, which are the good ones.
    private static func draw(from range: Range<Int>, _ state: inout UInt64) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return range.lowerBound + Int(state.multipliedFullWidth(by: UInt64(range.count)).high)
    }
}
