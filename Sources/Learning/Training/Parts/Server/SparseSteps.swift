// Takes the steps of linear models on sparse rows. A step reads and changes only the coordinates of its rows, in a
// vector that a lock protects. The worker's thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform
internal import Synchronization

/// One worker's sparse minibatches: their rows, and the derivatives of the rows' losses. It also holds the rows of the
/// next minibatch, which are chosen before the lock is taken, and the model's coordinates that were read for them.
///
/// If the model is split into chunks, a step on one chunk uses only the part of each row that belongs to it.
@safe final class SparseSteps {
    private let problem: LinearProblem
    private let penalty: SparsePenalty?
    /// The random state for rounding a penalty, one word.
    private let dither: PageBuffer<UInt64>
    /// The rows of the next minibatch and of the earlier ones that may still be in flight, in a ring buffer with
    /// `slotCount` slots of `batchSize` rows.
    private let rows: PageBuffer<Int>
    private let derivatives: PageBuffer<Float>
    /// For each row in `rows`, the positions at which its nonzeros are split among the model's chunks. Empty if there
    /// is only one chunk.
    private let cuts: PageBuffer<Int>
    private let slotCount: Int
    /// The slot of the next minibatch. When the pipeline is full, the following slot holds the oldest one in flight.
    private var nextSlot = 0
    /// The model's values that were read for the next minibatch, row after row.
    private let coordinates: PageBuffer<Float>
    private let batchSize: Int
    /// The divisor of the sum of the gradients: `batchSize`, divided by the weight of the worker's partition.
    let divisor: Float
    /// Whether other workers change the model, too. If so, an update first prefetches all cache lines that it and the
    /// next update will change. Waiting for these lines takes most of an update's time, and prefetching lets the waits
    /// overlap.
    private let isShared: Bool
    /// Whether the weights of later rows are prefetched, so that the holder of the lock does not wait for memory.
    let prefetchesWeights: Bool
    /// The number of coordinates that the next minibatch reads.
    private(set) var coordinateCount = 0
    /// Whether the fast path applies: one row per minibatch, one chunk, and one gradient in flight. It has its own
    /// methods, because the general loops over rows and chunks would take a sixth of the time.
    let isSingleRow: Bool
    /// The prediction for the next row, if the last update has computed it instead of copying `coordinates`.
    private var readPrediction: Float?
    /// A copy of `chunkSteps[0]` for the fast path (`isSingleRow`).
    private(set) var modelStep: LinearStep
    /// A step that is only used to access the rows. Its model is never read.
    private let rowAccess: LinearStep
    /// The chunk of the model in each window, and the step on the window's vector.
    private let chunks: [ModelChunk]
    private var chunkSteps: [LinearStep]

    /// `pipelined` is the largest number of minibatches in flight, and `chunks` are those of the model.
    init(
        _ problem: LinearProblem, _ plan: RunPlan, _ sampler: RowSampler, rank: Int, chunks: [ModelChunk],
        pipelined: Int
    ) throws(InputError) {
        self.problem = problem
        self.chunks = chunks
        slotCount = pipelined + 1
        let rowsWithCuts = chunks.count > 1 ? slotCount.multiplied(by: plan.options.batchSize) : 0
        cuts = try PageBuffer(count: rowsWithCuts.multiplied(by: chunks.count + 1))
        batchSize = plan.options.batchSize
        isShared = plan.workers > 1
        prefetchesWeights = chunks.count == 1 && CoreCache.isExceeded(byParameters: problem.parameterCount)
        divisor = Float(Double(batchSize) / sampler.weight)
        penalty = try problem.rowPenalty()
        dither = try PageBuffer(count: 1)
        var stream = RandomStream(seed: plan.options.seed, for: .rounding, rank: UInt32(rank))
        unsafe dither.pointer.pointee = stream.next()
        rows = try PageBuffer(count: slotCount * plan.options.batchSize)
        derivatives = try PageBuffer(count: slotCount * plan.options.batchSize)
        coordinates = try PageBuffer(count: try problem.train.mostCoordinates(in: sampler.partition, plan.options))
        unsafe rowAccess = Self.makeStep(problem, penalty, dither.pointer, model: coordinates.pointer)
        unsafe chunkSteps = Array(repeating: rowAccess, count: chunks.count)
        unsafe modelStep = rowAccess
        isSingleRow = batchSize == 1 && chunks.count == 1 && pipelined == 1
    }

    private static func makeStep(
        _ problem: LinearProblem, _ penalty: SparsePenalty?, _ dither: UnsafeMutablePointer<UInt64>,
        model: UnsafeMutablePointer<Float>
    ) -> LinearStep {
        unsafe LinearStep(
            objective: problem.objective, features: problem.train.featureCount, rows: problem.train.rows,
            model: atomics(model), penaltyWeights: penalty?.weights.pointer, dither: dither)
    }

    /// Makes the steps on `chunk` read and write `x`, the vector that the chunk's lock protects. `x` must outlive the
    /// run's steps.
    func bind(to x: Vector, chunk: Int) {
        // An empty chunk has no address and is never read. For other chunks, shift the pointer so that parameter j has
        // index j.
        guard let floats = unsafe x.floats.baseAddress else { return }
        unsafe chunkSteps[chunk] = Self.makeStep(
            problem, penalty, dither.pointer, model: floats - chunks[chunk].range.lowerBound)
        unsafe modelStep = chunkSteps[chunk]
    }

    // MARK: Single rows

    /// The next row, and its prediction at the coordinates that were read.
    var nextRowAndPrediction: (row: Int, prediction: Float) {
        unsafe (rows.pointer[nextSlot], rowAccess.prediction(rows.pointer[nextSlot], from: coordinates.pointer))
    }

    /// Room for the coordinates of any row.
    var coordinateMemory: UnsafeMutablePointer<Float> { unsafe coordinates.pointer }
    var longestRow: Int { problem.train.longestRow }

    /// The fast path for `isSingleRow`: does the work of `computeDerivatives` and then of `chooseNext`.
    @inline(__always) func computeRowAndChooseNext(_ sampler: RowSampler) -> Bool {
        let slot = nextSlot
        let current = unsafe rows.pointer[slot]
        // The next row is chosen first, so that its data arrive while the derivative is computed. This path has two
        // slots, so `^ 1` gives the other one.
        nextSlot = slot ^ 1
        let row = sampler.nextRow()
        unsafe rows.pointer[nextSlot] = row
        coordinateCount = prefetch(row)
        if prefetchesWeights { unsafe modelStep.prefetchWeights(of: sampler.upcomingRow ?? row) }
        // This begins as the prediction, which `differentiate` replaces by the derivative.
        var derivative = unsafe readPrediction ?? rowAccess.prediction(current, from: coordinates.pointer)
        let isFinite = unsafe rowAccess.differentiate(current, &derivative)
        unsafe derivatives.pointer[slot] = isFinite ? derivative : 0
        return isFinite
    }

    /// The fast path for `isSingleRow`: does the work of `descend` and then of `readNext`. The caller holds the lock.
    @inline(__always) func descendRowAndReadNext(_ stepSize: Float) {
        let step = unsafe modelStep
        let currentSlot = nextSlot ^ 1
        let row = unsafe rows.pointer[currentSlot]
        let nextRow = unsafe rows.pointer[nextSlot]
        if isShared {
            unsafe step.claim(row)
            unsafe step.claim(nextRow)
        }
        let rowStepSize = divisor == 1 ? stepSize : stepSize / divisor
        unsafe step.apply(row, derivative: derivatives.pointer[currentSlot], stepSize: rowStepSize)
        if isShared {
            _ = unsafe step.read(nextRow, into: coordinates.pointer) as Int
        } else {
            // No other worker waits for the lock, so the coordinates need not be copied.
            readPrediction = unsafe step.prediction(nextRow)
        }
    }

    // MARK: Without a lock

    /// Prefetches a row, and returns the number of its coordinates.
    @inline(__always) private func prefetch(_ row: Int) -> Int {
        let data = unsafe rowAccess.rows
        let start = unsafe data.rowOffsets[row]
        unsafe prefetchRow(data.indices + start, data.values + start, data.rowOffsets[row &+ 1] &- start)
        unsafe prefetchForReading(data.labels + row)
        return unsafe rowAccess.coordinateCount(row)
    }

    /// Chooses the rows of the next minibatch, and prefetches the data that the hardware cannot predict.
    func chooseNext(_ sampler: RowSampler) {
        let rows = unsafe rows.pointer + nextSlot &* batchSize
        var sum = 0
        for i in 0..<batchSize {
            unsafe rows[i] = sampler.nextRow()
            sum += unsafe prefetch(rows[i])
        }
        coordinateCount = sum
        if chunks.count > 1 { cutNext() }
        if prefetchesWeights { for i in 0..<batchSize { unsafe modelStep.prefetchWeights(of: rows[i]) } }
    }

    /// Finds where the nonzeros of the next minibatch's rows pass from one chunk to the next.
    private func cutNext() {
        for i in 0..<batchSize {
            let row = unsafe rows.pointer[nextSlot &* batchSize &+ i]
            let rowCuts = unsafe cuts.pointer + (nextSlot &* batchSize &+ i) &* (chunks.count &+ 1)
            for (k, chunk) in chunks.enumerated() {
                unsafe rowCuts[k] = rowAccess.nonzeros(row, below: chunk.range.lowerBound)
            }
            unsafe rowCuts[chunks.count] = rowAccess.nonzeros(row, below: .max)
        }
    }

    /// The range of the nonzeros that fall into `chunk`, for row `i` of the minibatch in `slot`. Nil means all
    /// nonzeros, because there is only one chunk.
    @inline(__always) private func nonzeros(_ i: Int, _ slot: Int, _ chunk: Int) -> Range<Int>? {
        if chunks.count == 1 { return nil }
        let rowCuts = unsafe cuts.pointer + (slot &* batchSize &+ i) &* (chunks.count &+ 1)
        return unsafe rowCuts[chunk]..<rowCuts[chunk &+ 1]
    }

    /// Whether the chunk has the intercept, which is the last parameter.
    @inline(__always) private func hasIntercept(_ chunk: Int) -> Bool {
        unsafe chunks.count == 1 || chunks[chunk].range.contains(rowAccess.interceptIndex)
    }

    /// The number of coordinates in a chunk that the next minibatch reads.
    @inline(__always) func nextCount(inChunk chunk: Int) -> Int {
        if chunks.count == 1 { return coordinateCount }
        let intercepts = hasIntercept(chunk) ? batchSize : 0
        return (0..<batchSize).reduce(intercepts) { $0 + (nonzeros($1, nextSlot, chunk)?.count ?? 0) }
    }

    /// Makes the next minibatch the current one, and computes the derivatives of its rows at the coordinates that were
    /// read. If one is not finite, all are set to 0 and this returns false.
    func computeDerivatives() -> Bool {
        let slot = nextSlot
        nextSlot = slot &+ 1 == slotCount ? 0 : slot &+ 1
        return switch problem.objective.loss {
        case .logistic: takeDerivatives(LogisticLoss.self, slot)
        case .hinge: takeDerivatives(HingeLoss.self, slot)
        case .squared: takeDerivatives(SquaredLoss.self, slot)
        }
    }

    private func takeDerivatives<L: Loss>(_: L.Type, _ slot: Int) -> Bool {
        let step = unsafe rowAccess
        let rows = unsafe rows.pointer + slot &* batchSize
        let derivatives = unsafe derivatives.pointer + slot &* batchSize
        var source = unsafe UnsafePointer(coordinates.pointer)
        var isFinite = true
        for i in 0..<batchSize {
            let row = unsafe rows[i]
            let derivative = unsafe L.derivative(step.prediction(row, from: source), step.target(row))
            unsafe source += step.coordinateCount(row)
            unsafe derivatives[i] = derivative
            isFinite = isFinite && derivative.isFinite
        }
        if !isFinite { unsafe derivatives.update(repeating: 0, count: batchSize) }
        return isFinite
    }

    // MARK: Under the lock of a chunk

    /// Copies the coordinates of a chunk for the next rows.
    func readNext(_ chunk: Int) {
        readPrediction = nil
        let step = unsafe chunkSteps[chunk]
        let rows = unsafe rows.pointer + nextSlot &* batchSize
        var destination = unsafe coordinates.pointer
        for i in 0..<batchSize {
            let row = unsafe rows[i]
            if let range = nonzeros(i, nextSlot, chunk) {
                unsafe step.read(row, nonzeros: range, intercept: hasIntercept(chunk), into: destination)
                unsafe destination += step.coordinateCount(row)
            } else {
                unsafe destination += step.read(row, into: destination)
            }
        }
    }

    /// Compares the stale gradient of the minibatch in flight with its gradient at the current model `x`. Only for a
    /// model in one chunk.
    func compareGradients(at x: Vector, _ probe: GradientProbe) {
        let oldestSlot = (nextSlot + 1) % slotCount
        let first = oldestSlot * batchSize
        let rows = unsafe UnsafeBufferPointer(start: rows.pointer + first, count: batchSize)
        unsafe probe.compare(rows, derivatives: derivatives.pointer + first, of: problem, write: x.floats.baseAddress!)
    }

    /// Applies the oldest minibatch in flight to one chunk: x -= stepSize times its mean gradient. The rows are applied
    /// one by one, each with its share of the penalty. If the pipeline may not be full, pass the number of minibatches
    /// applied so far as `minibatch`.
    func descend(_ stepSize: Float, _ chunk: Int, minibatch: Int? = nil) {
        let slotAfterNext = nextSlot &+ 1 == slotCount ? 0 : nextSlot &+ 1
        let oldest = minibatch.map { $0 % slotCount } ?? slotAfterNext
        let step = unsafe chunkSteps[chunk]
        let nextRows = unsafe rows.pointer + nextSlot &* batchSize
        let rows = unsafe rows.pointer + oldest &* batchSize
        let derivatives = unsafe derivatives.pointer + oldest &* batchSize
        // Avoid the division if possible, because other workers are waiting for the lock.
        let rowStepSize = divisor == 1 ? stepSize : stepSize / divisor
        for i in 0..<batchSize {
            let row = unsafe rows[i]
            let range = nonzeros(i, oldest, chunk)
            if isShared {
                unsafe step.claim(row, nonzeros: range)
                unsafe step.claim(nextRows[i], nonzeros: nonzeros(i, nextSlot, chunk))
            }
            if let range {
                unsafe step.apply(
                    row, nonzeros: range, intercept: hasIntercept(chunk), derivative: derivatives[i],
                    stepSize: rowStepSize)
            } else {
                unsafe step.apply(row, derivative: derivatives[i], stepSize: rowStepSize)
            }
        }
    }
}

extension SparseDataset {
    /// The largest number of coordinates that a minibatch from `partition` can read.
    fileprivate func mostCoordinates(in partition: Partition, _ options: TrainingOptions) throws(InputError) -> Int {
        let batch = options.batchSize
        let longest = longestRow
        var most = batch.multiplied(by: longest + 1)
        if options.order != .withReplacement {
            // No row comes twice in one pass over the rows, but a minibatch may begin at the end of one pass and
            // continue into the next ones.
            let mostPasses = (batch - 1) / max(1, partition.rowCount) + 2
            most = min(most, mostPasses.multiplied(by: nonzeroCount + rowCount))
        }
        guard most < 1 << 40 else {
            throw InputError(
                at: .batchSize, found: "\(batch) rows of up to \(longest) features",
                expected: "smaller batches")
        }
        return most
    }
}
