// Trains models whose parameters have 8 or 16 bits: chooses the unit of the parameters, and takes the workers' steps.
// The coordinator's thread chooses the unit between segments.

internal import DataRows
internal import Kernels
internal import Losses
internal import Measurement
internal import Platform

/// How to round updates to whole units of a parameter.
enum LowPrecisionRounding: String, CaseIterable {
    /// Stochastic rounding, with a random number for each update.
    case drawn
    /// Each worker carries the rounding error over to its next update.
    case carried
}

/// Runs Hogwild on a linear model with 8-bit or 16-bit parameters. After each segment, it copies the parameters to the
/// run's float model. A segment is the training between two possible evaluations.
///
/// The range of the parameters is not known in advance, so the unit (the quantisation step) has to adapt. The first
/// segment is therefore trained in parts that double in length. The initial unit is so large that the first, smallest
/// part cannot overflow a parameter. After each part the unit is chosen again, and leaves room for the parameters to
/// grow in proportion to the number of rows trained. After the first segment, the unit is adjusted once per segment.
final class LowPrecisionTrainer: RowStepTrainer, @unchecked Sendable {
    // Sendable: only the coordinator changes these properties, while no worker runs. Each worker has its own state.

    /// The quantised parameters, with 8 or with 16 bits.
    fileprivate enum Codes {
        case bits8(LowPrecisionParameters<Int8>)
        case bits16(LowPrecisionParameters<Int16>)
    }

    /// The first segment is halved at most this many times to get its first part.
    private static let mostHalvings = 10
    /// Minimum headroom: the representable range divided by the largest parameter.
    private static let leastRoom: Float = 1.25

    private let hogwild: Hogwild
    private let bits: Int
    private let rounding: LowPrecisionRounding
    private let codes: Codes
    /// The largest change that a step of size 1 on one row can make to a parameter, at the start of training.
    private let largestStep: Float
    private var segmentsDone = 0
    private var states: [WorkerState] = []

    init(_ hogwild: Hogwild, bits: Int, _ rounding: LowPrecisionRounding, _ run: InPlaceSetup) throws(InputError) {
        guard let problem = run.plan.capabilities.linear else { preconditionFailure("\(run.problem) is not linear") }
        self.hogwild = hogwild
        self.bits = bits
        self.rounding = rounding
        largestStep = problem.largestFirstStep
        let count = run.model.count
        let seed = run.plan.options.seed
        codes =
            bits == 8
            ? .bits8(try LowPrecisionParameters(count: count, seed: seed))
            : .bits16(try LowPrecisionParameters(count: count, seed: seed))
        // Counts the rounding remainders, which each worker allocates later on its own thread.
        if rounding == .carried { try MemoryCount.add(MemoryLayout<UInt16>.stride * count, times: run.team.count) }
        try super.init(hogwild, run)
    }

    override func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool) {
        var seconds = 0.0
        var isFinite = true
        func trainPart(_ index: Int, of count: Int) throws(InputError) {
            if !isFinite || segment.isOver { return }
            let part = Segment(
                index: segment.index * count + index, count: segment.count * count, stepSize: segment.stepSize,
                deadline: segment.deadline, timeLimit: segment.timeLimit, stop: segment.stop)
            let result = try super.train(part, whileWaiting: whileWaiting)
            seconds += result.seconds
            isFinite = result.isFinite
        }
        func timed(_ body: () -> Void) {
            let start = monotonicNanoseconds()
            body()
            seconds += Double(monotonicNanoseconds() - start) / 1e9
        }
        if segmentsDone > 0 {
            try trainPart(0, of: 1)
        } else {
            // A block is a group of rows that stay together in a worker's order. Each part has at least one block.
            let blocksPerEpoch = max(1, workers.map(\.schedule.blockCount).max()!)
            let log2OfBlocks = Int.bitWidth - 1 - max(1, blocksPerEpoch / segment.count).leadingZeroBitCount
            let halvings = min(Self.mostHalvings, log2OfBlocks)
            // A part is piece `index` of `count` equal pieces. With 2 halvings, the parts are the first quarter, the
            // second quarter and the second half.
            var parts: [(index: Int, count: Int)] = [(index: 0, count: 1 << halvings)]
            for level in (0..<halvings).reversed() { parts.append((index: 1, count: 2 << level)) }
            func blocksDone(after part: (index: Int, count: Int)) -> Int {
                max(1, blocksPerEpoch * (part.index + 1) / (segment.count * part.count))
            }
            let firstBlocks = blocksDone(after: parts[0])
            let firstRows = workers.reduce(0) { sum, worker in
                sum + worker.schedule.rowCount(inBlocks: 0..<min(firstBlocks, worker.schedule.blockCount))
            }
            timed { quantizeModel(reach: segment.stepSize.value(0) * largestStep * Float(firstRows)) }
            states = try makeStates()
            for (k, part) in parts.enumerated() {
                if k > 0 {
                    let growth = room(from: blocksDone(after: parts[k - 1]), to: blocksDone(after: part))
                    timed { chooseUnit(room: growth) }
                }
                try trainPart(part.index, of: part.count)
            }
        }
        segmentsDone += 1
        timed { chooseUnit(room: room(from: segmentsDone, to: segmentsDone + 1)) }
        switch codes {
        case .bits8(let parameters): parameters.copy(to: run.model)
        case .bits16(let parameters): parameters.copy(to: run.model)
        }
        return (seconds, isFinite)
    }

    /// The factor by which parameters may grow until the unit is next adjusted. In that time the number of trained rows
    /// grows from `before` to `after`, and the factor is a little more than their ratio. With 16 bits there is
    /// precision to spare, so the factor is four times as large.
    private func room(from before: Int, to after: Int) -> Float {
        max(Self.leastRoom, 1.1 * Float(after) / Float(before)) * (bits == 16 ? 4 : 1)
    }

    /// Quantises the run's float model. `reach` bounds how far the first part can move a parameter.
    private func quantizeModel(reach: Float) {
        switch codes {
        case .bits8(let parameters): parameters.take(run.model, room: Self.leastRoom, reach: reach)
        case .bits16(let parameters): parameters.take(run.model, room: Self.leastRoom, reach: reach)
        }
    }

    /// Chooses the unit again, so that the parameters can grow by the factor `room`.
    private func chooseUnit(room: Float) {
        switch codes {
        case .bits8(let parameters): parameters.fit(room: room)
        case .bits16(let parameters): parameters.fit(room: room)
        }
    }

    override func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        try super.complete(&result, seconds: seconds, status: status)
        let (unit, fits, limited) =
            switch codes {
            case .bits8(let parameters): (parameters.unit, parameters.fits, parameters.limited)
            case .bits16(let parameters): (parameters.unit, parameters.fits, parameters.limited)
            }
        let model = RunRecord.LowPrecision(
            bits: bits, rounding: rounding.rawValue, unit: unit, unitChanges: fits, limitedParameters: limited)
        result.figures = [model.figure]
    }

    // MARK: The workers

    /// The state of one worker, which only its own thread uses during a run.
    @safe private final class WorkerState: @unchecked Sendable {
        /// For each parameter, the fraction of a unit that this worker has not applied yet; empty with random rounding.
        let remainders: PageBuffer<UInt16>
        /// The position in this worker's stream of random bits, for random rounding.
        let draws: UnsafeMutablePointer<DrawBits.Cursor>

        init(parameters: Int, _ rounding: LowPrecisionRounding, rank: Int, seed: UInt64) throws(InputError) {
            remainders = unsafe try CarriedRounding.makeFractions(
                count: rounding == .carried ? parameters : 0, rank: rank, seed: seed)
            unsafe draws = .allocate(capacity: 1)
            let bits = DrawBits(seed: seed, rank: UInt32(rank), step: 0, for: .lowPrecision)
            unsafe draws.initialize(to: bits.cursor(at: 0))
        }

        deinit { unsafe draws.deallocate() }
    }

    /// Makes the state of each worker on its own thread, so that the memory is on the worker's node.
    private func makeStates() throws(InputError) -> [WorkerState] {
        let count = run.model.count
        let rounding = rounding
        let seed = run.plan.options.seed
        let states = Locked<[Int: Result<WorkerState, InputError>]>([:])
        run.team.run { rank in
            guard rank < self.workers.count else { return }
            let state = Result { () throws(InputError) in
                try WorkerState(parameters: count, rounding, rank: rank, seed: seed)
            }
            states.withLock { $0[rank] = state }
        }
        let made = states.withLock { $0 }
        return try workers.map { worker throws(InputError) in try made[worker.rank]!.get() }
    }

    override func train(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize) {
        guard case .linear(let floats) = worker.step else { preconditionFailure("not linear") }
        let state = states[worker.rank]
        @inline(__always) func run(_ codes: LowPrecisionParameters<some ParameterCode>) {
            if state.remainders.count > 0 {
                let step = unsafe LowPrecisionStep(
                    floats, on: codes, rounding: CarriedRounding(state.remainders.pointer))
                unsafe hogwild.run(worker, blocks: blocks, stepSize: stepSize, with: step)
            } else {
                let step = unsafe LowPrecisionStep(floats, on: codes, rounding: DrawnRounding(state.draws))
                unsafe hogwild.run(worker, blocks: blocks, stepSize: stepSize, with: step)
            }
        }
        switch codes {
        case .bits8(let codes): run(codes)
        case .bits16(let codes): run(codes)
        }
    }
}

/// Makes the same steps as `LinearStep`, but does not support checks for lost updates.
extension LowPrecisionStep: @unsafe RowStep {
    @inline(__always) static var isSingleRowOnly: Bool { true }
    @inline(__always) var outputCount: Int { 1 }
    var l2: Float { unsafe floats.l2 }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        unsafe outputs.pointee = prediction(row)
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe floats.differentiate(row, outputs)
    }

    @inline(__always) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe apply(row, derivative: derivatives.pointee, stepSize: stepSize)
    }

    func mark(_ row: Int, in marks: LineMarks) { preconditionFailure("low-precision models have no replicas") }
    func shrink(by share: Float) { preconditionFailure("each row's step applies its share of the penalty") }

    @inline(__always) func prefetchHeader(of row: Int) { unsafe floats.prefetchHeader(of: row) }
    @inline(__always) func prefetch(_ rows: Range<Int>) { unsafe floats.prefetch(rows) }
}
