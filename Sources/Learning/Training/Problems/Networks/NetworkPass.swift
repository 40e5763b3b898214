// Computes the sparse gradients of a network on sparse rows. Each worker's thread has its own pass.

internal import Kernels
internal import Losses
internal import Platform

extension SparseNetworkProblem: ListsGradients {
    var listShape: GradientListShape {
        GradientListShape(
            width: network.width, entriesPerRow: nonzerosPerRow, denseCount: network.denseCount, penalty: l2)
    }

    func makePass(_ setup: PassSetup) throws(InputError) -> any MinibatchPass { try NetworkPass(self, setup) }
}

/// `read` computes the first layer's activations, and copies the dense part if it must. The factors are the derivatives
/// of the first layer's sums. The dense part's gradient includes its penalty, and is multiplied by `denseShare`.
@safe private final class NetworkPass: MinibatchPass {
    private let layers: DenseLayers
    private let densePart: ParameterRun
    private let denseShare, l2: Float
    private let setup: PassSetup
    /// A step that only lists rows. Its model is never read.
    private let step: NetworkStep
    private let blockMemory: PageBuffer<Float>
    private let denseCopy: PageBuffer<Float>
    /// The rows that were read last, and the dense part at which their gradient is computed.
    private var block: SparseBlock
    private var dense: ParameterPointer

    init(_ problem: SparseNetworkProblem, _ setup: PassSetup) throws(InputError) {
        self.setup = setup
        unsafe layers = problem.network.densePart
        densePart = ParameterRun(first: problem.network.tableCount, count: problem.network.denseCount)
        denseShare = problem.denseShare
        l2 = Float(problem.l2)
        blockMemory = try PageBuffer(count: problem.scratchCount(rows: setup.batchSize))
        denseCopy = try PageBuffer(count: densePart.count)
        unsafe dense = atomics(denseCopy.pointer)
        step = unsafe NetworkStep(problem, on: dense)
        unsafe block = step.block(of: 0..<0, in: blockMemory.pointer)
    }

    func read(_ gradient: SparseGradient, at x: ParameterPointer, times scale: Float) {
        precondition(gradient.rows.count <= setup.batchSize, "\(gradient.rows.count) rows for \(setup.batchSize)")
        unsafe dense = x + densePart.first
        if setup.access == .locked || scale != 1 || l2 > 0 {
            let copy = unsafe denseCopy.pointer
            unsafe copyParameters(dense, isShared: setup.access == .shared, into: copy, count: densePart.count)
            if scale != 1 { unsafe Kernels.scale(copy, by: scale, count: densePart.count) }
            unsafe dense = atomics(copy)
        }
        unsafe block = step.block(of: gradient.rows.elements, in: blockMemory.pointer)
        unsafe block.read(x, scale: scale, dense)
    }

    func finish(_ gradient: SparseGradient) -> Bool {
        let isFinite = unsafe block.pass(dense)
        let sums = unsafe gradient.append(densePart)
        unsafe sums.update(repeating: 0, count: densePart.count)
        if l2 > 0 { unsafe addPenalty(to: sums, times: l2 * gradient.divisor) }
        unsafe block.addGradient(scale: denseShare, toDensePart: atomics(sums))
        let width = gradient.width
        let factors = unsafe gradient.factors.reset(to: block.rows &* width)
        for i in unsafe 0..<block.rows {
            unsafe (factors + i &* width).update(from: block.trace(i) + layers.firstDerivatives, count: width)
        }
        return isFinite
    }

    private func addPenalty(to sums: UnsafeMutablePointer<Float>, times factor: Float) {
        let x = unsafe denseCopy.pointer
        if setup.cancelsPenalty { unsafe addScaled(into: sums, x, scale: -factor, count: densePart.count) }
        unsafe layers.forEachWeightRange {
            unsafe addScaled(into: sums + $0.lowerBound, x + $0.lowerBound, scale: denseShare * factor, count: $0.count)
        }
    }
}
