// Computes gradients that are 0 except at the coordinates of a few rows, and takes steps along them. The worker's
// thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// Holds one worker's minibatches whose gradients have not been applied yet. Only the coordinates of their rows are
/// read, computed and changed. Without a penalty and clipping, the results are bit-identical to computing with
/// dense vectors.
@safe final class SparseGradients: PendingGradients {
    private let problem: any SparseRowProblem
    /// B, the batch size, or the number of rows that `choose` was last given.
    private var batch: Int
    private let weight: Float
    private let outputs: PageBuffer<Float>
    /// The rows of each minibatch, the parameters that they use, and the gradient values for those parameters.
    private let chosen: PageBuffer<Int>
    private let runs: PageBuffer<ParameterRun>
    private let values: PageBuffer<Float>
    private let runCounts: PageBuffer<Int>
    /// For single rows, `copy` gathers the parameters into `gathered`, which is laid out like `values`. A step then
    /// touches no long vector but the model. Nil if the copy is in a whole vector.
    private let gathering: (problem: any GatheringProblem, row: RenumberedRow)?
    private let gathered: PageBuffer<Float>
    /// The buffer capacity per minibatch.
    private let most: (runs: Int, parameters: Int)
    private let penalty: RowPenalty?
    private let clipNorm: Double?
    private let optimizer: (any GradientConverter)?
    /// The optimizer's state, if it exceeds the cache. The addresses serve only to prefetch.
    private var prefetched: [UnsafePointer<Float>] = unsafe []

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
        let row = problem.largestRow
        most = (batch * row.runs, batch * row.parameters)
        outputs = try PageBuffer(count: problem.outputCount)
        chosen = try PageBuffer(count: slots.multiplied(by: batch))
        runs = try PageBuffer(count: slots.multiplied(by: most.runs))
        values = try PageBuffer(count: slots.multiplied(by: most.parameters))
        runCounts = try PageBuffer(count: slots)
        // A probe needs the copy in a whole vector.
        if batch == 1, plan.options.attached.gradientProbe == nil, let own = problem.gathering {
            gathering = (own, try RenumberedRow(mostFeatures: row.runs))
        } else {
            gathering = nil
        }
        gathered = try PageBuffer(count: gathering == nil ? 0 : values.count)
        if let optimizer, CoreCache.isExceeded(byParameters: problem.parameterCount) {
            unsafe prefetched = optimizer.vectors.map { unsafe UnsafePointer($0.floats) }
        }
    }

    /// Whether `copy` and `computeAtCopy` use the vectors that they get.
    var needsWholeVectors: Bool { gathering == nil }

    /// Samples the next rows as minibatch `slot`. Returns the number of parameters that they touch.
    @discardableResult func choose(_ sampler: RowSampler, _ slot: Int = 0) -> Int {
        sampler.advance()
        return take(slot) { sampler.chosen[$0] }
    }

    /// Makes at most B `rows` the minibatch. There must be only one slot.
    func choose(_ rows: UnsafeBufferPointer<Int>) {
        batch = rows.count
        _ = take(0) { unsafe rows[$0] }
    }

    @inline(__always) private func take(_ slot: Int, row: (Int) -> Int) -> Int {
        let chosen = unsafe chosen.pointer + slot &* batch
        let own = unsafe runs.pointer + slot &* most.runs
        var found = 0
        for i in 0..<batch {
            unsafe chosen[i] = row(i)
            unsafe found += problem.findParameters(of: chosen[i], own + found)
        }
        unsafe runCounts.pointer[slot] = found
        for i in unsafe 0..<prefetched.count { unsafe prefetch(slot, in: prefetched[i]) }
        return (0..<found).reduce(0) { unsafe $0 + own[$1].count }
    }

    /// The rows of minibatch `slot`.
    func rows(of slot: Int) -> UnsafeBufferPointer<Int> {
        unsafe UnsafeBufferPointer(start: chosen.pointer + slot &* batch, count: batch)
    }

    /// The parameters of the rows of minibatch `slot`.
    @inline(__always) func runs(of slot: Int) -> UnsafeBufferPointer<ParameterRun> {
        unsafe UnsafeBufferPointer(start: runs.pointer + slot &* most.runs, count: runCounts.pointer[slot])
    }

    /// Calls `body` for each run of minibatch `slot`, with the gradient's values for it. A run that several rows share
    /// is visited once per row, and has zeros after the first time.
    @inline(__always) func forEachRun(
        _ slot: Int, _ body: (_ run: ParameterRun, _ values: UnsafeMutablePointer<Float>) -> Void
    ) {
        let runs = unsafe runs(of: slot)
        var place = unsafe values.pointer + slot &* most.parameters
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            // Two calls, so that the compiler removes the loops over a single parameter.
            if run.count == 1 {
                unsafe body(ParameterRun(first: run.first, count: 1), place)
            } else {
                unsafe body(run, place)
            }
            unsafe place += run.count
        }
    }

    /// Asks for the parameters of minibatch `slot` in a vector that is laid out like the model.
    func prefetch(_ slot: Int, in floats: UnsafePointer<Float>) {
        let runs = unsafe runs(of: slot)
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            unsafe prefetchForReading(floats + run.first)
            if run.count > 1 { unsafe prefetchForReading(floats + (run.first &+ run.count &- 1)) }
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
            let distance = unsafe gathered.pointer - values.pointer
            return unsafe forEachRun(slot) { unsafe body($0, $1, $1 + distance) }
        }
        let whole = unsafe own.floats.baseAddress!
        unsafe forEachRun(slot) { unsafe body($0, $1, whole + $0.first) }
    }

    /// Like `compute`, at the parameters that `copy` has read.
    func computeAtCopy(_ slot: Int = 0, in own: Vector, _ zeros: Vector) -> Bool {
        guard let gathering else { return compute(slot, at: own, zeros) }
        let first = slot &* most.parameters
        let gradient = unsafe values.pointer + first
        let runs = unsafe runs(of: slot)
        let count = unsafe runs.isEmpty ? 0 : (runs.count &- 1) &* runs[0].count &+ runs[runs.count &- 1].count
        unsafe gradient.update(repeating: 0, count: count)
        let isFinite = unsafe gathering.problem.addGradient(
            of: chosen.pointer[slot], gathered: gathered.pointer + first, to: gradient, gathering.row,
            outputs.pointer)
        if let penalty { unsafe forEachRun(slot, copiedTo: own) { unsafe penalty.add($0, at: $2, to: $1, weight: 1) } }
        if !isFinite { unsafe gradient.update(repeating: 0, count: count) }
        if weight != 1 { unsafe scale(gradient, by: weight, count: count) }
        if let clipNorm { clip(slot, to: clipNorm) }
        return isFinite
    }

    /// Computes the gradient of minibatch `slot` at `x`. If it is not finite, stores zeros and returns false. `zeros`
    /// is scratch space, which must be all zeros and is left that way.
    func compute(_ slot: Int = 0, at x: Vector, _ zeros: Vector) -> Bool {
        let rows = unsafe rows(of: slot)
        let sums = unsafe zeros.floats.baseAddress!
        let weight = weight
        let isFinite = unsafe problem.addGradient(of: rows, at: x.floats.baseAddress!, to: sums, outputs.pointer)
        if let penalty {
            let model = unsafe x.floats.baseAddress!
            unsafe forEachRun(slot) { run, _ in
                unsafe penalty.add(run, at: model + run.first, to: sums + run.first, weight: 1 / Float(batch))
            }
        }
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

    private func clip(_ slot: Int, to limit: Double) {
        let count = unsafe runs(of: slot).reduce(0) { $0 + $1.count }
        let gradient = unsafe values.pointer + slot &* most.parameters
        let norm = unsafe sumOfSquares(gradient, count: count).squareRoot() / Double(weight)
        if norm > limit { unsafe scale(gradient, by: Float(limit / norm), count: count) }
    }

    /// Lets the optimizer, if there is one, replace the gradient of minibatch `slot` by the direction of its step.
    @inline(__always) func convert(_ slot: Int) {
        unsafe optimizer?.convert(GradientRuns(runs: runs(of: slot), values: values.pointer + slot &* most.parameters))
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
