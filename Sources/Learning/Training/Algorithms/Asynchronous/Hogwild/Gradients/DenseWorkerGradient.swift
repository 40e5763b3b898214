// Makes Hogwild's updates with vectors as long as the model. The worker's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// A worker's copy of the whole model, and its dense gradient.
final class DenseWorkerGradient: WorkerGradient {
    private let worker: SharedWorker
    private let model: SharedParameters
    private let source: any MinibatchGradients
    /// Nil unless the model belongs to a host program: a user's C or Python code.
    private let hosted: HostedGradients?
    private let x: PageBuffer<Float>
    private let gradient: PageBuffer<Float>
    private let clipNorm: Double?
    /// A built-in optimizer, or else a user's own. Both are nil for plain SGD.
    private let optimizer: CoordinateOptimizer?
    private var userOptimizer: OwnOptimizer?
    /// The size of the step that is written next.
    private var gamma: Float = 0
    /// The model just before a sampled update is written. Empty unless the run measures the gradient error.
    private let xAtWrite: PageBuffer<Float>
    private let isAtomic: Bool
    /// Whether a host program reads the shared model itself, and lists the ranges of the gradient that it writes. A
    /// step then visits only these ranges, and `gradient` is all zeros between steps.
    private let listsRanges: Bool
    /// The parts of `gradient` that may be nonzero.
    private var ranges: [Range<Int>]
    /// The writes that were checked for a lost update, and how many of them overwrote another worker's.
    private(set) var watched: (writes: UInt64, lost: UInt64) = (0, 0)

    init(_ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool) throws(InputError) {
        self.isAtomic = isAtomic
        self.worker = worker
        model = run.model(of: worker.rank)
        let gradientProbe = run.plan.options.attached.gradientProbe
        xAtWrite = try PageBuffer(count: gradientProbe == nil ? 0 : run.model.count)
        source = try run.plan.makeGradients(batchSize: worker.batchSize)
        hosted = source.hosted
        let skipsZeros = run.sparsity?.skipsZeros ?? true
        listsRanges = hosted?.canList == true && gradientProbe == nil && skipsZeros
        ranges = [0..<run.model.count]
        x = try PageBuffer(count: listsRanges ? 0 : run.model.count)
        gradient = try PageBuffer(count: run.model.count)
        clipNorm = run.plan.options.stepRule.clipNorm
        optimizer = run.optimizers.builtIn.dropFirst(worker.rank).first
        if !run.optimizers.own.isEmpty {
            userOptimizer = try OwnOptimizer(run.optimizers.own[worker.rank], count: run.model.count)
        }
    }

    var readsWhileComputing: Bool { listsRanges }

    var copies: (read: UnsafeMutablePointer<Float>, again: UnsafeMutablePointer<Float>) {
        unsafe (x.pointer, xAtWrite.pointer)
    }

    func read(rows: Int, upcoming: Int?) {
        // To measure lost updates after training, workers count their writes in the shared model. The worker then
        // still reads it, but into `gradient` as scratch space, so that x keeps the trained parameters.
        let copy = unsafe worker.isCountingWrites ? gradient.pointer : x.pointer
        if !listsRanges { unsafe copyParameters(model.pointer, isShared: !worker.isAlone, into: copy, count: x.count) }
    }

    func readAgain() {
        unsafe copyParameters(model.pointer, isShared: !worker.isAlone, into: xAtWrite.pointer, count: x.count)
    }

    func compute(rows: Int, stepSize: Float) -> Bool {
        guard computeGradient(rows: rows) else { return false }
        gamma = stepSize
        if ranges.count > 1 && (clipNorm != nil || optimizer != nil) { removeOverlaps() }
        if let clipNorm { clip(to: clipNorm) }
        if let optimizer { convert(with: optimizer) }
        // Writes are counted after the run, when a host program's optimizer must no longer be called.
        if let userOptimizer, !worker.isCountingWrites {
            unsafe userOptimizer.convert(gradient.pointer, at: x.pointer, stepSize: stepSize)
            gamma = 1  // `gradient` now holds the whole step.
        }
        return true
    }

    /// Shortens the ranges, so that each coordinate is in only one of them.
    private func removeOverlaps() {
        ranges.sort { $0.lowerBound < $1.lowerBound }
        var end = 0
        for i in ranges.indices {
            ranges[i] = ranges[i].clamped(to: end..<gradient.count)
            end = ranges[i].upperBound
        }
    }

    private func clip(to limit: Double) {
        let values = unsafe gradient.pointer
        let norm = ranges.reduce(0.0) { unsafe $0 + sumOfSquares(values + $1.lowerBound, count: $1.count) }.squareRoot()
        guard norm > limit else { return }
        for range in ranges { unsafe scale(values + range.lowerBound, by: Float(limit / norm), count: range.count) }
    }

    /// Replaces the gradient by the direction of the optimizer's step.
    private func convert(with optimizer: CoordinateOptimizer) {
        optimizer.beginStep()
        for range in ranges {
            let run = ParameterRun(first: range.lowerBound, count: range.count)
            unsafe optimizer.convert(
                gradient.pointer + run.first, of: run, at: listsRanges ? nil : x.pointer, isDense: !listsRanges)
        }
    }

    private func computeGradient(rows count: Int) -> Bool {
        // Batch normalisation fails on a single row, which may be left over at the end of an epoch. So pass that row
        // twice, which gives the same mean gradient.
        let isRepeated = count == 1 && worker.batchSize > 1
        if isRepeated { unsafe worker.batchRows.pointer[1] = worker.batchRows.pointer[0] }
        hosted?.announce(MinibatchName(seed: worker.seed, worker: worker.rank, step: Int(worker.updates)))
        let chosen = unsafe Span(_unsafeStart: worker.batchRows.pointer, count: isRepeated ? 2 : count)
        if listsRanges {
            let listed = unsafe hosted?.listedGradient(at: model.pointer, chosen: chosen, into: gradient.pointer)
            ranges = listed ?? []
            // A failure ends a run, but not its twin (its repeat on one thread), which needs a gradient of zeros.
            if listed == nil { unsafe gradient.pointer.update(repeating: 0, count: gradient.count) }
            return listed != nil
        }
        var target = unsafe MutableSpan(_unsafeStart: gradient.pointer, count: gradient.count)
        return unsafe source.gradient(at: Span(_unsafeStart: x.pointer, count: x.count), chosen: chosen, into: &target)
    }

    func scaleStep(by factor: Float) { gamma *= factor }

    func write() {
        if worker.isCountingWrites {
            worker.countedWrites += UInt64(
                unsafe addWhereNonzero(gradient.pointer, amount: countedWrite, to: model.pointer, count: model.count))
            return
        }
        let checksOneWrite = hosted != nil && worker.probe != nil
        // The number of coordinates before the one whose write is checked for a lost update; negative if none is left.
        var untilChecked = checksOneWrite ? randomPosition() : -1
        for range in ranges {
            if isAtomic {
                for j in range where unsafe gradient.pointer[j] != 0 {
                    unsafe addProductAtomically(-gamma, gradient.pointer[j], to: model.pointer + j)
                }
            } else if (0..<range.count).contains(untilChecked) {
                add(-gamma, in: range, watching: range.lowerBound + untilChecked)
            } else {
                add(-gamma, in: range)
            }
            untilChecked -= range.count
            // This also keeps a range that is listed twice from being added twice.
            if listsRanges { unsafe (gradient.pointer + range.lowerBound).update(repeating: 0, count: range.count) }
        }
    }

    private func add(_ scale: Float, in range: Range<Int>) {
        unsafe addNonzeroSteps(
            gradient.pointer + range.lowerBound, scale: scale, to: model.pointer + range.lowerBound,
            isShared: !worker.isAlone, count: range.count)
    }

    /// A random position among the coordinates of `ranges`.
    private func randomPosition() -> Int {
        var random = RandomStream(
            seed: worker.seed, for: .stalenessSample, rank: UInt32(worker.rank), step: worker.updates)
        return Int(random.next(upperBound: UInt64(max(1, ranges.reduce(0) { $0 + $1.count }))))
    }

    /// Like `add(_:in:)`, and checks whether the write to coordinate `checked` overwrites another worker's. This
    /// misses some lost updates. It serves only a host program's model, which cannot count its writes after the run.
    private func add(_ scale: Float, in range: Range<Int>, watching checked: Int) {
        add(scale, in: range.lowerBound..<checked)
        if unsafe gradient.pointer[checked] != 0 {
            watched.writes += 1
            if unsafe addDetectingLostUpdates(scale, gradient.pointer[checked], to: model.pointer + checked) != nil {
                watched.lost += 1
            }
        }
        add(scale, in: checked + 1..<range.upperBound)
    }
}

/// Lets a user's optimizer step on a copy of x, because it needs a vector that no other thread changes.
private struct OwnOptimizer {
    private let optimizer: any Optimizer
    private let moved, gradient: Vector

    init(_ optimizer: any Optimizer, count: Int) throws(InputError) {
        self.optimizer = optimizer
        moved = try Vector(count: count)
        gradient = try Vector(count: count)
    }

    /// Replaces the gradient by what the optimizer subtracts from x.
    func convert(_ values: UnsafeMutablePointer<Float>, at x: UnsafePointer<Float>, stepSize: Float) {
        unsafe moved.floats.baseAddress!.update(from: x, count: moved.count)
        unsafe gradient.floats.baseAddress!.update(from: values, count: moved.count)
        optimizer.descend(moved, along: gradient, stepSize, share: 1, in: 0..<moved.count)
        let after = unsafe moved.floats.baseAddress!
        for j in 0..<moved.count { unsafe values[j] = x[j] - after[j] }
    }
}
