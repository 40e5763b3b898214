// Sums the terms of a sparse gradient that belong to the same parameters. Each worker's thread has its own instance.

internal import Kernels

/// Turns a `SparseGradient` into runs in which each parameter occurs once. It finds equal runs with a small hash table,
/// because a vector with a mark for each parameter would miss the cache.
@safe final class GradientMerger {
    private let parameterCount: Int
    /// For each hash, the number of the run that has it; `UInt32.max` if the cell is empty.
    private var cells = ScratchList<UInt32>()
    /// Where the values of each merged run begin.
    private var starts = ScratchList<Int>()
    /// The merged gradient. These lists and the gradient's own change places.
    private var runs = ScratchList<ParameterRun>()
    private var values = ScratchList<Float>()

    init(parameters: Int) { parameterCount = parameters }

    /// Merges a gradient. With a `penalty`, each row also adds the gradient of its share at `x`. The share of a rare
    /// feature is large, so this suits only optimizers whose steps are bounded.
    func merge(_ gradient: SparseGradient, penalty: (ofRows: RowPenalty, x: ParameterPointer)? = nil) {
        @inline(__always) func merge(width: Int, _ penalty: (ofRows: RowPenalty, x: ParameterPointer)?) {
            // The runs of a single row are distinct already.
            if gradient.rows.count == 1 {
                unsafe expandRow(of: gradient, width: width, penalty)
            } else {
                unsafe sumEqualRuns(of: gradient, width: width, penalty)
            }
        }
        // With constants, the compiler removes the inner loops and branches.
        if unsafe gradient.width == 1 && penalty == nil {
            merge(width: 1, nil)
        } else {
            unsafe merge(width: gradient.width, penalty)
        }
        gradient.factors.count = 0
    }

    @inline(__always) private func expandRow(
        of gradient: SparseGradient, width: Int, _ penalty: (ofRows: RowPenalty, x: ParameterPointer)?
    ) {
        unsafe gradient.forEachProduct { row, factors in
            let runs = unsafe gradient.runs.extend(by: row.count)
            let values = unsafe gradient.values.extend(by: row.count &* width)
            for k in unsafe 0..<row.count {
                let feature = unsafe Int(row.indices[k])
                let target = unsafe values + k &* width
                unsafe runs[k] = ParameterRun(first: feature &* width, count: width)
                unsafe setMultiple(row.values[k], of: factors, in: target, count: width)
                unsafe Self.add(penalty, of: feature, to: target, width: width)
            }
        }
    }

    @inline(__always) private func sumEqualRuns(
        of gradient: SparseGradient, width: Int, _ penalty: (ofRows: RowPenalty, x: ParameterPointer)?
    ) {
        let nonzeros = gradient.factors.count > 0 ? gradient.nonzeroCount : 0
        let mostRuns = min(nonzeros &+ gradient.runs.count, parameterCount)
        let mostValues = min(nonzeros &* width &+ gradient.values.count, parameterCount)
        // The table stays at most a quarter full, so that the branch on a collision is predictable.
        let hashBits = Int.bitWidth - mostRuns.leadingZeroBitCount + 2
        var table = unsafe RunTable(
            hashBits: hashBits, cells: cells.reset(to: 1 << hashBits), runs: runs.reset(to: mostRuns &+ 1),
            starts: starts.reset(to: mostRuns &+ 1))
        let sums = unsafe values.reset(to: mostValues)
        unsafe table.cells.update(repeating: .max, count: cells.count)
        unsafe sums.update(repeating: 0, count: mostValues)
        unsafe gradient.forEachRun { run, values in
            unsafe addMultiple(1, of: atomics(values), to: atomics(sums + table.start(of: run)), count: run.count)
        }
        unsafe gradient.forEachProduct { row, factors in
            for k in unsafe 0..<row.count {
                let feature = unsafe Int(row.indices[k])
                let target = unsafe sums + table.start(of: ParameterRun(first: feature &* width, count: width))
                unsafe addMultiple(row.values[k], of: atomics(factors), to: atomics(target), count: width)
                unsafe Self.add(penalty, of: feature, to: target, width: width)
            }
        }
        runs.count = unsafe table.runCount
        values.count = unsafe table.valueCount
        swap(&runs, &gradient.runs)
        swap(&values, &gradient.values)
    }

    /// target = factor * source. The compiler's own vector loop only begins at 32 floats, which few features have.
    @inline(__always) private func setMultiple(
        _ factor: Float, of source: UnsafeMutablePointer<Float>, in target: UnsafeMutablePointer<Float>, count: Int
    ) {
        let whole = count & ~7
        for k in stride(from: 0, to: whole, by: 8) {
            unsafe storeEight(factor * loadEight(shared: atomics(source + k)), shared: atomics(target + k))
        }
        for k in whole..<count { unsafe target[k] = factor * source[k] }
    }

    /// Adds a row's share of the penalty of one feature.
    @inline(__always) private static func add(
        _ penalty: (ofRows: RowPenalty, x: ParameterPointer)?, of feature: Int, to target: UnsafeMutablePointer<Float>,
        width: Int
    ) {
        guard let (penalty, x) = unsafe penalty else { return }
        unsafe addMultiple(
            penalty.l2 * penalty.shares[feature], of: x + feature &* width, to: atomics(target), count: width)
    }
}

/// The distinct runs of a gradient, in the order of their first occurrence.
@unsafe private struct RunTable {
    let hashBits: Int
    let cells: UnsafeMutablePointer<UInt32>
    /// Both have room for one run more than they get.
    let runs: UnsafeMutablePointer<ParameterRun>
    let starts: UnsafeMutablePointer<Int>
    var runCount = 0
    var valueCount = 0

    /// Where the values of a run begin. No branch depends on whether the run is new, which nothing can predict.
    @inline(__always) mutating func start(of run: ParameterRun) -> Int {
        // Write as if the run were new. An empty cell then leads to this entry.
        unsafe runs[runCount] = run
        unsafe starts[runCount] = valueCount
        // Fibonacci hashing: the factor is 2^64 divided by the golden ratio.
        var hash = unsafe Int(bitPattern: (UInt(bitPattern: run.first) &* 0x9E37_79B9_7F4A_7C15) &>> (64 &- hashBits))
        var number = unsafe min(Int(cells[hash]), runCount)
        while unsafe runs[number].first != run.first {
            hash = unsafe (hash &+ 1) & ((1 &<< hashBits) &- 1)
            number = unsafe min(Int(cells[hash]), runCount)
        }
        unsafe cells[hash] = UInt32(truncatingIfNeeded: number)
        let added = unsafe number == runCount ? 1 : 0
        unsafe runCount &+= added
        unsafe valueCount &+= added &* run.count
        return unsafe starts[number]
    }
}
