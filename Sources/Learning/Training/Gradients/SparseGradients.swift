// Computes gradients that are 0 except at the coordinates of a few rows, and takes steps along them. The worker's
// thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// Holds one worker's minibatches whose gradients have not been applied yet. Only the coordinates of their rows are
/// read, computed and changed. Without a penalty and clipping, the results are bit-identical to computing with
/// dense vectors.
///
/// Each minibatch has a numbered slot. A run is a range of adjacent parameters (`ParameterRun`), and a use is one
/// occurrence of a run in a row. A step calls `choose`, then `compute` or `copy` and `computeAtCopy`, then `descend`.
@safe final class SparseGradients: PendingGradients {
    private let problem: any SparseRowProblem
    /// B, the batch size, or the number of rows that `choose` was last given.
    private var batch: Int
    /// The worker's weight in the mean over all workers. Every gradient is multiplied by it.
    private let weight: Float
    /// Scratch space for the problem's `addGradient`.
    private let outputs: PageBuffer<Float>
    /// The rows of each minibatch, the parameters that they use, and the gradient values for those parameters.
    private let chosen: PageBuffer<Int>
    private let runs: PageBuffer<ParameterRun>
    private let values: PageBuffer<Float>
    private let counts: PageBuffer<Counts>
    /// The buffer capacity per minibatch.
    private let capacity: Counts
    /// The most uses in a minibatch.
    private let mostUses: Int
    /// Whether every run has the length 1.
    private let hasSingleParameters: Bool
    /// Lists a parameter only once, although several rows use it. Nil for single rows and for most plain steps.
    private let merger: RunMerger?
    /// The runs of rows before they are merged, or the `expectedRuns` runs of the row that `expect` was given.
    private let unmerged: PageBuffer<ParameterRun>
    private var expectedRuns = 0
    /// If no parameter is listed twice, `copy` gathers them into `gathered`, which is laid out like `values`. A step
    /// then touches no long vector but the model. The width is the length of a feature's run. It is nil if `copy`
    /// writes to a whole vector instead.
    private let gatheredWidth: Int?
    private let gathered: PageBuffer<Float>
    /// For `RenumberedRows`: where each use begins in `gathered`, in units of the width, and the offsets of one row.
    private let places: PageBuffer<UInt32>
    private let offsets: PageBuffer<Int>
    /// The penalty is part of the gradient, except that plain SGD takes an implicit step with that of the features.
    private let penalty: RowPenalty?
    private let clipNorm: Double?
    private let optimizer: (any GradientConverter)?
    /// Whether the model and the optimizer's state exceed the cache.
    private let prefetches: Bool
    /// The optimizer's state, and its floats per parameter. The address is only used to prefetch.
    private let state: (floats: UnsafeRawPointer, floatsEach: Int)?

    private struct Counts: BitwiseCopyable {
        let runs: Int
        let parameters: Int
    }

    /// `slots` is the number of minibatches whose gradients can wait at the same time.
    init(
        _ problem: any SparseRowProblem, _ plan: RunPlan, _ sampler: RowSampler?, slots: Int = 1,
        optimizer: (any GradientConverter)? = nil
    ) throws(InputError) {
        self.problem = problem
        self.optimizer = optimizer
        penalty = try problem.makeRowPenalty()
        clipNorm = plan.options.stepRule.clipNorm
        batch = plan.options.rowsPerUpdate
        weight = Float(sampler?.weight ?? 1)
        let largestRow = problem.largestRow
        let d = problem.parameterCount
        let merges = batch > 1 && (optimizer != nil || clipNorm != nil || problem.hasDensePart)
        // Merged runs have each of the d parameters at most once, and the merger needs one spare entry.
        let limit = merges ? d + 1 : .max
        mostUses = batch * largestRow.runs
        capacity = Counts(runs: min(mostUses, limit), parameters: min(batch * largestRow.parameters, limit))
        hasSingleParameters = largestRow.runs == largestRow.parameters
        outputs = try PageBuffer(count: problem.gradientScratchCount)
        chosen = try PageBuffer(count: slots.multiplied(by: batch))
        runs = try PageBuffer(count: slots.multiplied(by: capacity.runs))
        values = try PageBuffer(count: slots.multiplied(by: capacity.parameters))
        counts = try PageBuffer(count: slots)
        // A `GradientProbe` needs the copy in a whole vector.
        let gathers = (batch == 1 || merges) && plan.options.attached.gradientProbe == nil
        gatheredWidth = gathers ? problem.gatheredWidth : nil
        gathered = try PageBuffer(count: gatheredWidth == nil ? 0 : values.count)
        merger = merges ? try RunMerger(mostRuns: mostUses, width: gatheredWidth ?? 1) : nil
        unmerged = try PageBuffer(count: merges ? mostUses : largestRow.runs)
        places = try PageBuffer(count: merges ? slots.multiplied(by: mostUses) : largestRow.runs)
        offsets = try PageBuffer(count: 2)
        prefetches = CoreCache.isExceeded(byParameters: d + (optimizer?.state.count ?? 0))
        unsafe state = optimizer.map { unsafe (UnsafeRawPointer($0.state.pointer), $0.state.count / max(1, d)) }
        // Without a merger, use k is always at place k.
        let usePlaces = unsafe places.pointer
        for k in 0..<largestRow.runs { unsafe usePlaces[k] = UInt32(k) }
    }

    /// Whether `copy` and `computeAtCopy` use the vectors that they get.
    var needsWholeVectors: Bool { gatheredWidth == nil }

    /// Samples the next rows as minibatch `slot`. Returns the number of parameters that they touch.
    @discardableResult func choose(_ sampler: RowSampler, _ slot: Int = 0) -> Int {
        sampler.advance()
        for i in 0..<batch { unsafe chosen.pointer[slot &* batch &+ i] = sampler.chosen[i] }
        return unsafe findParameters(slot, prefetching: nil)
    }

    /// Makes at most B `rows` the minibatch, which will read `model`. There must be only one slot.
    func choose(_ rows: UnsafeBufferPointer<Int>, in model: UnsafeRawPointer) {
        batch = rows.count
        for i in 0..<batch { unsafe chosen.pointer[i] = rows[i] }
        _ = unsafe findParameters(0, prefetching: prefetches ? model : nil)
    }

    /// Announces the next row, if steps take single rows. Its parameters arrive from memory during `computeAtCopy`,
    /// and its state during `convert`. A core can wait for only a dozen cache lines at a time.
    func expect(_ row: Int?, in model: UnsafeRawPointer) {
        expectedRuns = 0
        guard prefetches, merger == nil, let row else { return }
        let runs = unsafe unmerged.pointer
        expectedRuns = unsafe problem.findParameters(of: row, runs)
        for i in 0..<expectedRuns { unsafe runs[i].prefetch(in: model) }
    }

    /// Stores the runs of minibatch `slot`. Returns the number of its parameters, counted once for each row using them.
    private func findParameters(_ slot: Int, prefetching model: UnsafeRawPointer?) -> Int {
        let slotRuns = unsafe runs.pointer + slot &* capacity.runs
        let all = unsafe listRuns(slot, in: merger == nil ? slotRuns : unmerged.pointer)
        let parameters = unsafe hasSingleParameters ? all.count : all.reduce(0) { $0 &+ $1.count }
        let distinct = unsafe merger?.merge(all, into: slotRuns, places: places(of: slot), prefetching: model)
        unsafe counts.pointer[slot] = Counts(
            runs: distinct?.runs ?? all.count, parameters: distinct?.parameters ?? parameters)
        if prefetches { unsafe penalty?.prefetch(runs(of: slot)) }
        return parameters
    }

    @inline(__always) private func listRuns(_ slot: Int, in list: UnsafeMutablePointer<ParameterRun>)
        -> UnsafeBufferPointer<ParameterRun>
    {
        let rows = unsafe rows(of: slot)
        var runCount = 0
        for i in 0..<rows.count { unsafe runCount &+= problem.findParameters(of: rows[i], list + runCount) }
        return unsafe UnsafeBufferPointer(start: list, count: runCount)
    }

    /// The runs of each row of minibatch `slot`, one row after the other.
    private func uses(of slot: Int) -> UnsafeBufferPointer<ParameterRun> {
        unsafe merger == nil ? runs(of: slot) : listRuns(slot, in: unmerged.pointer)
    }

    @inline(__always) private func places(of slot: Int) -> UnsafeMutablePointer<UInt32> {
        unsafe places.pointer + (merger == nil ? 0 : slot &* mostUses)
    }

    /// The rows of minibatch `slot`.
    func rows(of slot: Int) -> UnsafeBufferPointer<Int> {
        unsafe UnsafeBufferPointer(start: chosen.pointer + slot &* batch, count: batch)
    }

    /// The parameters of the rows of minibatch `slot`.
    @inline(__always) func runs(of slot: Int) -> UnsafeBufferPointer<ParameterRun> {
        unsafe UnsafeBufferPointer(start: runs.pointer + slot &* capacity.runs, count: counts.pointer[slot].runs)
    }

    /// Calls `body` for each run of minibatch `slot`, with the gradient's values for it. In plain steps, a run that
    /// several rows share is visited once per row, and has zeros after the first time.
    @inline(__always) func forEachRun(
        _ slot: Int, _ body: (_ run: ParameterRun, _ values: UnsafeMutablePointer<Float>) -> Void
    ) {
        let runs = unsafe runs(of: slot)
        var runValues = unsafe values.pointer + slot &* capacity.parameters
        if hasSingleParameters {
            for i in 0..<runs.count { unsafe body(ParameterRun(first: runs[i].first, count: 1), runValues + i) }
            return
        }
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            // Two calls, so that the compiler removes the loops over a single parameter.
            if run.count == 1 {
                unsafe body(ParameterRun(first: run.first, count: 1), runValues)
            } else {
                unsafe body(run, runValues)
            }
            unsafe runValues += run.count
        }
    }

    /// Prefetches the parameters of minibatch `slot` in a vector that is laid out like the model.
    func prefetch(_ slot: Int, in floats: UnsafePointer<Float>) {
        let runs = unsafe runs(of: slot)
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            unsafe prefetchForReading(floats + run.first)
            if run.count > 1 { unsafe prefetchForReading(floats + (run.first &+ run.count &- 1)) }
        }
    }

    /// Prefetches the optimizer's state of the first runs of minibatch `slot`. `convert` prefetches the rest.
    @inline(__always) func prefetchState(_ slot: Int) {
        guard prefetches, let state = unsafe state else { return }
        let runs = unsafe runs(of: slot)
        for i in unsafe 0..<min(runs.count, GradientRuns.prefetchDistance) {
            unsafe runs[i].prefetch(in: state.floats, floatsEach: state.floatsEach)
        }
    }

    /// Copies the parameters that minibatch `slot` touches from `x`. `own` is a whole vector that may hold the copy.
    func copy(_ slot: Int = 0, from x: Vector, to own: Vector) {
        let source = unsafe x.floats.baseAddress!
        unsafe forEachRun(slot, copiedTo: own) { run, _, target in
            run.forEachGroup { j, k in
                unsafe storeFour(loadFour(source + j), at: target + k)
            } rest: { j, k in
                unsafe target[k] = source[j]
            }
        }
    }

    /// Like `forEachRun`, and also passes the place of the run's parameters in the copy.
    @inline(__always) func forEachRun(
        _ slot: Int, copiedTo own: Vector,
        _ body: (_ run: ParameterRun, _ values: UnsafeMutablePointer<Float>, _ copy: UnsafeMutablePointer<Float>) ->
            Void
    ) {
        guard gathered.count == 0 else {
            // `gathered` is laid out like `values`, so every run's copy is the same distance from its values.
            let distance = unsafe gathered.pointer - values.pointer
            return unsafe forEachRun(slot) { unsafe body($0, $1, $1 + distance) }
        }
        let whole = unsafe own.floats.baseAddress!
        unsafe forEachRun(slot) { unsafe body($0, $1, whole + $0.first) }
    }

    /// Like `compute`, at the parameters that `copy` has read.
    func computeAtCopy(_ slot: Int = 0, in own: Vector, _ zeros: Vector) -> Bool {
        guard let gatheredWidth else { return compute(slot, at: own, zeros) }
        let first = slot &* capacity.parameters
        let gradient = unsafe values.pointer + first
        let x = unsafe gathered.pointer + first
        let count = unsafe counts.pointer[slot].parameters
        let rows = unsafe RenumberedRows(chosen: rows(of: slot), places: places(of: slot), offsets: offsets.pointer)
        unsafe gradient.update(repeating: 0, count: count)
        let isFinite = unsafe problem.addGradient(of: rows, gathered: x, to: gradient, outputs.pointer)
        unsafe addPenalty(slot, at: x, to: gradient) { use, _ in unsafe Int(rows.places[use]) &* gatheredWidth }
        if !isFinite { unsafe gradient.update(repeating: 0, count: count) }
        if weight != 1 { unsafe scale(gradient, by: weight, count: count) }
        if let clipNorm { clip(slot, to: clipNorm) }
        return isFinite
    }

    /// Computes the gradient of minibatch `slot` at `x`. If it is not finite, stores zeros and returns false. `zeros`
    /// is scratch space, which must be all zeros and is left that way.
    func compute(_ slot: Int = 0, at x: Vector, _ zeros: Vector) -> Bool {
        prefetchState(slot)
        let rows = unsafe rows(of: slot)
        let sums = unsafe zeros.floats.baseAddress!
        let weight = weight
        let isFinite = unsafe problem.addGradient(of: rows, at: x.floats.baseAddress!, to: sums, outputs.pointer)
        unsafe addPenalty(slot, at: x.floats.baseAddress!, to: sums) { _, run in run.first }
        // Clear the sums, so that a parameter shared by several rows gets its gradient only once.
        unsafe forEachRun(slot) { run, values in
            run.forEachGroup { j, k in
                unsafe storeFour(isFinite ? weight * loadFour(sums + j) : .zero, at: values + k)
                unsafe storeFour(.zero, at: sums + j)
            } rest: { j, k in
                unsafe values[k] = isFinite ? weight * sums[j] : 0
                unsafe sums[j] = 0
            }
        }
        if let clipNorm { clip(slot, to: clipNorm) }
        return isFinite
    }

    /// Adds the penalty's gradient. Without an optimizer it skips the features, which `descend` shrinks instead.
    /// `place` says where a use begins in `x` and in `gradient`.
    @inline(__always) private func addPenalty(
        _ slot: Int, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        place: (_ use: Int, ParameterRun) -> Int
    ) {
        guard let penalty else { return }
        let runs = unsafe uses(of: slot)
        let share = 1 / Float(batch)
        for i in 0..<runs.count where unsafe optimizer != nil || !penalty.isOfFeature(runs[i]) {
            let first = unsafe place(i, runs[i])
            unsafe penalty.add(runs[i], at: x + first, to: gradient + first, weight: share)
        }
    }

    /// Limits the norm that the gradient had before it was multiplied by `weight`.
    private func clip(_ slot: Int, to limit: Double) {
        let count = unsafe counts.pointer[slot].parameters
        let gradient = unsafe values.pointer + slot &* capacity.parameters
        let norm = unsafe sumOfSquares(gradient, count: count).squareRoot() / Double(weight)
        if norm > limit { unsafe scale(gradient, by: Float(limit / norm), count: count) }
    }

    /// Lets the optimizer, if there is one, replace the gradient of minibatch `slot` by the direction of its step.
    @inline(__always) func convert(_ slot: Int) {
        guard let optimizer else { return }
        var gradient = unsafe GradientRuns(
            runs: runs(of: slot), values: values.pointer + slot &* capacity.parameters,
            hasSingleParameters: hasSingleParameters,
            later: UnsafeBufferPointer(start: unmerged.pointer, count: expectedRuns))
        if prefetches && expectedRuns == 0 { unsafe gradient.lookAhead() }
        unsafe optimizer.convert(gradient)
    }

    /// Makes a step on x with the gradient of minibatch `slot`.
    func descend(_ x: Vector, _ stepSize: Float, _ slot: Int = 0) {
        convert(slot)
        let target = unsafe x.floats.baseAddress!
        unsafe forEachRun(slot) { run, values in
            run.forEachGroup { j, k in
                unsafe storeFour(loadFour(target + j).addingProduct(-stepSize, loadFour(values + k)), at: target + j)
            } rest: { j, k in
                unsafe target[j].addProduct(-stepSize, values[k])
            }
        }
        // Plain SGD applies the features' penalty as an implicit step.
        guard let penalty, optimizer == nil else { return }
        let runs = unsafe uses(of: slot)
        let size = stepSize * weight / Float(batch)
        for i in 0..<runs.count where unsafe penalty.isOfFeature(runs[i]) {
            unsafe penalty.shrink(runs[i], at: target + runs[i].first, stepSize: size)
        }
    }

    func compareGradients(_ slot: Int, at x: Vector, _ probe: GradientProbe) {
        unsafe probe.compare(rows(of: slot)) { atRead, atWrite in
            unsafe forEachRun(slot) { run, values in
                for k in 0..<run.count { unsafe atRead.floats[run.first + k] += values[k] / weight }
            }
            unsafe probe.addGradient(of: rows(of: slot), at: x.floats.baseAddress!, to: atWrite)
        }
    }
}

@inline(__always) private func loadFour(_ floats: UnsafePointer<Float>) -> SIMD4<Float> {
    unsafe UnsafeRawPointer(floats).loadUnaligned(as: SIMD4<Float>.self)
}

@inline(__always) private func storeFour(_ four: SIMD4<Float>, at floats: UnsafeMutablePointer<Float>) {
    unsafe UnsafeMutableRawPointer(floats).storeBytes(of: four, as: SIMD4<Float>.self)
}

extension ParameterRun {
    /// Calls `group` for each four parameters, and `rest` for each remaining one. Both get the index j in the model and
    /// the index k in the run. The compiler's own vector loops only begin at 32 floats, which few runs have.
    @inline(__always) fileprivate func forEachGroup(
        _ group: (_ j: Int, _ k: Int) -> Void, rest: (_ j: Int, _ k: Int) -> Void
    ) {
        var k = 0
        while k &+ 4 <= count {
            group(first &+ k, k)
            k &+= 4
        }
        while k < count {
            rest(first &+ k, k)
            k &+= 1
        }
    }
}
