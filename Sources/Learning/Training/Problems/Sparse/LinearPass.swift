// Computes sparse gradients of models whose scores are linear in the rows. Each worker's thread has its own pass.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

extension LinearProblem: ListsGradients {
    var listShape: GradientListShape { train.listShape(outputs: 1, intercept: objective.intercept, l2: objective.l2) }
    func makePass(_ setup: PassSetup) -> any MinibatchPass { LinearPass(.single(objective), train, listShape, setup) }
}

extension SoftmaxProblem: ListsGradients {
    var listShape: GradientListShape {
        train.listShape(outputs: objective.classes, intercept: objective.intercept, l2: objective.l2)
    }

    func makePass(_ setup: PassSetup) -> any MinibatchPass { LinearPass(.softmax(objective), train, listShape, setup) }
}

extension SparseDataset {
    fileprivate func listShape(outputs: Int, intercept: Bool, l2: Double) -> GradientListShape {
        GradientListShape(
            width: outputs, entriesPerRow: Double(nonzeroCount) / Double(max(1, rowCount)),
            denseCount: intercept ? outputs : 0, penalty: l2)
    }
}

/// `read` computes the scores, which costs no more than copying the weights. Their derivatives are the factors.
@safe private final class LinearPass: MinibatchPass {
    enum Objective {
        case single(LinearObjective)
        case softmax(SoftmaxObjective)
    }

    private let objective: Objective
    private let data: CSRRows
    private let features: Int
    /// Empty if the model has no intercepts.
    private let intercepts: ParameterRun
    /// The penalty that the gradient cancels for the intercepts.
    private let cancelledPenalty: Float
    private let weightOfRow: [Float]?
    private let isShared: Bool
    private let exceedsCache: Bool
    private var labels = ScratchList<Float>()

    init(_ objective: Objective, _ data: SparseDataset, _ shape: GradientListShape, _ setup: PassSetup) {
        self.objective = objective
        unsafe self.data = data.rows
        features = data.featureCount
        intercepts = ParameterRun(first: features * shape.width, count: shape.denseCount)
        cancelledPenalty = setup.cancelsPenalty ? Float(shape.penalty) : 0
        weightOfRow = setup.weightOfRow
        isShared = setup.access == .shared
        exceedsCache = CoreCache.isExceeded(byParameters: intercepts.first + intercepts.count)
    }

    func read(_ gradient: SparseGradient, at x: ParameterPointer, times scale: Float) {
        let scores = unsafe gradient.factors.reset(to: gradient.rows.count &* gradient.width)
        let labels = unsafe labels.reset(to: gradient.rows.count)
        let data = unsafe data
        @inline(__always) func predict(_ step: some RowStep) {
            gradient.forEachRow(prefetchingFor: step, exceedsCache: exceedsCache) { i, row in
                unsafe step.predict(row, into: scores + i &* step.outputCount)
                unsafe labels[i] = data.labels[row]
            }
        }
        switch objective {
        case .single(let objective):
            unsafe predict(
                LinearStep(objective: objective, features: features, rows: data, model: x, penaltyWeights: nil))
        case .softmax(let objective):
            unsafe predict(
                SoftmaxStep(data, features: features, objective, on: x, isShared: isShared, penalty: nil, dither: nil))
        }
        if scale != 1 { unsafe Kernels.scale(scores, by: scale, count: gradient.factors.count) }
        guard intercepts.count > 0 else { return }
        let sums = unsafe gradient.append(intercepts)
        let factor = -cancelledPenalty * scale * gradient.divisor
        // Relaxed, like every access to a shared model.
        for k in 0..<intercepts.count { unsafe sums[k] = factor * x[intercepts.first &+ k].load(ordering: .relaxed) }
    }

    func finish(_ gradient: SparseGradient) -> Bool {
        let rows = unsafe gradient.rows.elements
        let width = gradient.width
        let factors = unsafe gradient.factors.pointer
        var isFinite = true
        switch objective {
        case .single(let objective) where rows.count == 1:
            // The loop takes longer to set up than a single row takes.
            unsafe factors.pointee = objective.loss.derivative(factors.pointee, labels.pointer.pointee)
            isFinite = unsafe factors.pointee.isFinite
        case .single(let objective):
            isFinite = unsafe objective.loss.differentiate(factors, targets: labels.pointer, count: rows.count)
        case .softmax:
            for i in 0..<rows.count
            where unsafe !softmaxDerivatives(factors + i &* width, label: Int(labels.pointer[i]), classes: width) {
                isFinite = false
            }
        }
        if let weightOfRow {
            for i in 0..<rows.count { unsafe scale(factors + i &* width, by: weightOfRow[rows[i]], count: width) }
        }
        let sums = unsafe gradient.values.pointer
        for k in 0..<intercepts.count {
            var sum = unsafe sums[k]
            for i in 0..<rows.count { sum += unsafe factors[i &* width &+ k] }
            unsafe sums[k] = sum
        }
        return isFinite
    }
}

extension LossKind {
    /// Replaces predictions by the derivatives of their losses. Returns false if one is not finite.
    @inline(__always)
    func differentiate(_ predictions: UnsafeMutablePointer<Float>, targets: UnsafePointer<Float>, count: Int) -> Bool {
        @inline(__always) func differentiate(_ loss: LossKind) -> Bool {
            // Bit patterns are ordered like magnitudes, with NaN last. So the largest shows whether all are finite.
            var largest: UInt32 = 0
            for i in 0..<count {
                unsafe predictions[i] = loss.derivative(predictions[i], targets[i])
                largest = unsafe max(largest, abs(predictions[i]).bitPattern)
            }
            return Float(bitPattern: largest).isFinite
        }
        // With a constant loss, the compiler vectorises the loop.
        return self == .logistic ? differentiate(.logistic) : differentiate(self)
    }
}
