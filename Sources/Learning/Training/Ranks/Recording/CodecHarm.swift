// Finds out whether a run's codec has done harm that its compression ratio hides. Runs on the coordinator's thread after
// the run.

internal import Collectives
internal import Compression
internal import Measurement
internal import Platform

/// The remarks on a codec that overflowed, lost the gradient to underflow, or sent more than no codec would.
struct CodecHarm {
    /// Lists count as shorter only by more than the error of their estimate.
    private static let listMargin = 1.1

    let plan: RankPlan
    let coding: [CodingTotals]
    let bytesPerIteration: Double

    var figures: [AlgorithmFigure] { ofRange + [ofLists].compactMap(\.self) }

    private var ofRange: [AlgorithmFigure] {
        let range = HalfRange(sumOf: coding.map(\.halfRange))
        var figures: [AlgorithmFigure] = []
        if range.hasOverflowed { figures.append(AlgorithmFigure("fp16Overflowed", true, in: .exchange)) }
        if range.underflows > 0 {
            let share = Double(range.underflows) / Double(range.vectors)
            figures.append(AlgorithmFigure("fp16UnderflowShare", share, in: .exchange))
        }
        return figures
    }

    private var ofLists: AlgorithmFigure? {
        guard plan.exchange.coding?.omitsZeros == false, !plan.hasRounds, plan.federation == nil,
            let bytes = listBytes, Self.listMargin * bytes < bytesPerIteration
        else { return nil }
        let text = plan.remarkOnLists(shorterBy: bytesPerIteration / bytes)
        return AlgorithmFigure("listBytesPerIteration", bytes, in: .exchange, text: text, isRemark: true)
    }

    /// An estimate of the bytes in one iteration of a ring that sends lists; nil unless the gradients are sparse.
    ///
    /// The lists grow during the first half of the ring, so they hold the rows of half the workers on average. In the
    /// second half, they hold the rows of all.
    private var listBytes: Double? {
        let run = plan.run
        let workers = run.workers
        guard workers > 1, run.problem.hasSparseGradients, let problem = run.capabilities.sparseRows else { return nil }
        let rows = min(run.problem.rowCount, workers.multiplied(by: run.options.batchSize))
        let chunk = (run.problem.parameterCount + workers - 1) / workers
        let messages = [(rows + 1) / 2, rows].map { count in
            let nonzeros = problem.parameters(inRows: count, of: run.problem.rowCount)
            return NonzerosCodec.encodedBytes(count: chunk, nonzeros: (nonzeros + workers - 1) / workers)
        }
        return Double(workers * (workers - 1)) * Double(messages.reduce(0, +))
    }
}

extension SparseRowProblem {
    /// The number of different parameters that `count` evenly spaced rows touch.
    fileprivate func parameters(inRows count: Int, of rowCount: Int) -> Int {
        let runs = UnsafeMutablePointer<ParameterRun>.allocate(capacity: largestRow.runs)
        defer { unsafe runs.deallocate() }
        var firsts: Set<Int> = []
        var parameters = 0
        for k in 0..<count {
            let found = unsafe findParameters(of: k * rowCount / count, runs)
            for index in 0..<found {
                let run = unsafe runs[index]
                if firsts.insert(run.first).inserted { parameters += run.count }
            }
        }
        return parameters
    }
}
