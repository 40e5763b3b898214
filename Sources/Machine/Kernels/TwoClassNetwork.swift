// The dense part of the usual click model, in fused loops. Every worker thread runs these functions. ModelAccess.swift
// describes the memory model.

/// A `DensePart` with one layer of ReLUs, whose width is a multiple of 8, and a softmax of two classes.
///
/// With short rows, the calls and short loops of the general `DensePart` take a large share of a step.
@unsafe struct TwoClassNetwork<Access: ModelAccess> {
    let part: ParameterPointer
    let width: Int

    /// The weights of class 0. Those of class 1 follow, and then the two biases.
    private var weights: ParameterPointer { unsafe part + width }
    private var biases: ParameterPointer { unsafe part + 3 &* width }

    /// Completes a trace that has the sums of the table.
    @inline(__always) func pass(_ trace: UnsafeMutablePointer<Float>, label: Float) {
        let derivatives = unsafe trace + 2 &* width
        var products = SIMD8<Float>.zero
        unsafe forEachEight { j in
            let sums = unsafe eight(trace, j)
            // A sum that is NaN stays NaN, so that the run ends as diverged.
            let activations = sums.replacing(with: 0, where: sums .<= 0)
            let slopes = unsafe Access.loadEight(weights + (width &+ j)) - Access.loadEight(weights + j)
            products.addProduct(slopes, activations)
            unsafe PlainAccess.storeEight(activations, atomics(trace + (width &+ j)))
            unsafe PlainAccess.storeEight(slopes.replacing(with: 0, where: sums .<= 0), atomics(derivatives + j))
        }
        let halves = products.lowHalf + products.highHalf
        let bias = unsafe Access.load(biases + 1) - Access.load(biases)
        let derivative = twoClassDerivative((halves[0] + halves[2]) + (halves[1] + halves[3]) + bias, label: label)
        unsafe forEachEight {
            unsafe PlainAccess.storeEight(derivative * eight(derivatives, $0), atomics(derivatives + $0))
        }
        unsafe trace[3 &* width] = -derivative
        unsafe trace[3 &* width &+ 1] = derivative
    }

    /// Adds `scale` times the gradient of a complete trace.
    @inline(__always) func addSteps(_ trace: UnsafePointer<Float>, scale: Float) {
        let (first, second) = unsafe (scale * trace[3 &* width], scale * trace[3 &* width &+ 1])
        @inline(__always) func add(_ factor: Float, _ values: SIMD8<Float>, to place: ParameterPointer) {
            unsafe Access.storeEight(Access.loadEight(place).addingProduct(SIMD8(repeating: factor), values), place)
        }
        unsafe forEachEight { j in
            let activations = unsafe eight(trace, width &+ j)
            unsafe add(scale, eight(trace, 2 &* width &+ j), to: part + j)
            unsafe add(first, activations, to: weights + j)
            unsafe add(second, activations, to: weights + (width &+ j))
        }
        unsafe Access.store(Access.load(biases) + first, biases)
        unsafe Access.store(Access.load(biases + 1) + second, biases + 1)
    }

    @inline(__always) private func forEachEight(_ body: (_ first: Int) -> Void) {
        var j = 0
        while unsafe j < width {
            body(j)
            j &+= 8
        }
    }
}

/// The derivative of a row's loss along the score of class 1, which exceeds that of class 0 by `difference`.
@inline(__always) func twoClassDerivative(_ difference: Float, label: Float) -> Float {
    // The last term is 0, unless a score is not finite.
    sigmoid(difference) - max(label, 0) + 0 * difference
}
