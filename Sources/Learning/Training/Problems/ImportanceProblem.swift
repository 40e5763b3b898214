// Weights the gradients of a linear model whose rows are drawn by importance. All workers share one instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Measurement
internal import Platform

/// A linear problem with importance sampling. Row i is drawn with a probability p_i proportional to its norm, and has
/// the weight 1 / (M p_i). The norm includes the 1 of the intercept.
///
/// The fast loops for `LinearProblem` do not support weights, so this problem uses the general ones.
final class ImportanceProblem: InPlaceProblem {
    let problem: any InPlaceProblem
    private let rows: LinearRows
    let distribution: AliasTable
    /// 1 / (M p_i); 0 for a row of zeros, which is never drawn.
    let weights: [Float]
    /// (mean norm)^2 / mean(norm^2). Importance sampling reduces the mean squared norm of a gradient by this factor, if
    /// all rows have equally large derivatives. That holds for a classifier at x = 0.
    let share: Double

    init(_ problem: any MinibatchProblem) throws(InputError) {
        let rows = try LinearRows.of(problem, for: "importance", at: "\(Setting.order)")
        guard let inPlace = problem.capabilities.inPlace else { preconditionFailure("\(problem) is not ours") }
        var norms: [Double] = []
        try rows.forEachRow { _, row in norms.append(row.normSquared.squareRoot()) }
        let meanNorm = norms.reduce(0, +) / Double(norms.count)
        guard meanNorm > 0 else {
            throw InputError(
                at: .order, found: "importance on rows that are all zero", expected: "another order")
        }
        self.problem = inPlace
        self.rows = rows
        distribution = try AliasTable(proportionalTo: norms)
        weights = norms.map { $0 > 0 ? Float(meanNorm / $0) : 0 }
        let sumOfSquaredNorms: Double = norms.reduce(0) { $0 + $1 * $1 }
        share = meanNorm * meanNorm * Double(norms.count) / sumOfSquaredNorms
    }

    var capabilities: ProblemCapabilities {
        ProblemCapabilities(
            inPlace: self,
            listedRows: problem.capabilities.listedRows.map { WeightedLists(rows: $0, weights: weights) },
            flippingLabels: { () throws(InputError) in
                throw InputError(
                    at: "\(Setting.byzantine) label-flip", "cannot be combined with \(Setting.order) importance")
            }, rowDistribution: distribution, figures: [figure])
    }

    private var figure: AlgorithmFigure {
        AlgorithmFigure(
            "importanceShare", share,
            text: "importance sampling: (mean norm)^2 / mean(norm^2) of the rows is \(.number(share, digits: 3))")
    }

    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        WeightedGradients(reader: try RowReader(rows), weights: weights)
    }

    func makeSteps(spreadsPenalty: Bool) throws(InputError) -> StepMaker {
        let make = try problem.makeSteps(spreadsPenalty: spreadsPenalty)
        let weights = weights
        return { worker, parameters in .weighted(WeightedStep(make(worker, parameters), weights: weights)) }
    }

    // MARK: As without weights

    var parameterCount: Int { problem.parameterCount }
    var parameterShapes: [[Int]] { problem.parameterShapes }
    var rowCount: Int { problem.rowCount }
    var hasSparseGradients: Bool { problem.hasSparseGradients }
    var automaticStepSize: Double { problem.automaticStepSize }
    var automaticRowStepSize: Double { problem.automaticRowStepSize }
    var automaticInPlaceStepSize: Double { problem.automaticInPlaceStepSize }
    var hasHessian: Bool { problem.hasHessian }
    var startsAtZero: Bool { problem.startsAtZero }
    var summary: ProblemSummary { problem.summary }
    var dataChecksum: UInt64 { problem.dataChecksum }
    var hasSparseSteps: Bool { problem.hasSparseSteps }
    var outputCount: Int { problem.outputCount }
    var parametersPerRow: Double { problem.parametersPerRow }

    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        try problem.makeEvaluator(team: team)
    }

    func largestCurvature() throws(InputError) -> Double? { try problem.largestCurvature() }

    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        try problem.mergePeriod(replicas: replicas, rows: rows)
    }
}

/// Lists the gradients of `rows`, with a weight for each row.
private struct WeightedLists: ListsGradients {
    let rows: any ListsGradients
    let weights: [Float]

    var listShape: GradientListShape { rows.listShape }
    var storedRows: SparseDataset? { rows.storedRows }

    func makePass(_ setup: PassSetup) throws(InputError) -> any MinibatchPass {
        var weighted = setup
        weighted.weightOfRow = weights
        return try rows.makePass(weighted)
    }
}

/// Computes dense gradients, with a weight for each row.
private final class WeightedGradients: MinibatchGradients {
    private let reader: RowReader
    private let weights: [Float]

    init(reader: RowReader, weights: [Float]) {
        self.reader = reader
        self.weights = weights
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        reader.writePenalty(at: parameters, to: &gradient)
        for i in chosen.indices {
            let row = reader.load(chosen[i])
            let share = Double(weights[chosen[i]]) / Double(chosen.count)
            guard reader.differentiate(chosen[i], row, at: parameters) else { return false }
            for k in 0..<reader.rows.outputs {
                reader.add(share * reader.outputs[k], times: row, output: k, to: &gradient)
            }
        }
        return true
    }
}

/// A step in place whose size is multiplied by the weight of its row.
@safe struct WeightedStep: SharedRowStep {
    private let step: any SharedRowStep
    private let weights: [Float]

    init(_ step: ProblemStep, weights: [Float]) {
        switch step {
        case .linear(let step): unsafe self.step = step
        case .softmax(let step): self.step = step
        case .dense(let step): self.step = step
        case .network(let step): self.step = step
        case .rating(let step): self.step = step
        case .weighted(let step): self.step = step
        case .adagrad(let step): self.step = step
        }
        self.weights = weights
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe step.apply(row, derivatives, stepSize: stepSize * weights[row])
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe step.applyAtomically(row, derivatives, stepSize: stepSize * weights[row])
    }

    var outputCount: Int { step.outputCount }
    var l2: Float { step.l2 }
    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) { unsafe step.predict(row, into: outputs) }
    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe step.differentiate(row, outputs)
    }
    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        unsafe step.addCountedWrites(row, ones: ones)
    }
    func mark(_ row: Int, in marks: LineMarks) { unsafe step.mark(row, in: marks) }
    func shrink(by share: Float) { step.shrink(by: share) }
    func prefetchHeader(of row: Int) { step.prefetchHeader(of: row) }
    func prefetch(_ rows: Range<Int>) { step.prefetch(rows) }
    var prefetchesByRow: Bool { step.prefetchesByRow }
    func prefetchWeights(of row: Int) { step.prefetchWeights(of: row) }
}
