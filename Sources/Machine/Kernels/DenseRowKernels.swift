// Multiplies one dense row with a model of several outputs, and updates this model. Every worker thread runs these
// functions. Row k of the weight matrix belongs to output k. ModelAccess.swift describes the memory model.

/// sums[k] += sum over j of weights[k * width + j] * x[j], for all k below `outputs`.
@_documentation(visibility: internal)
public func addRowProducts(
    to sums: UnsafeMutablePointer<Float>, _ weights: ParameterPointer, isShared: Bool, _ x: UnsafePointer<Float>,
    width: Int, outputs: Int
) {
    if isShared {
        unsafe addProducts(SharedAccess.self, to: sums, weights, x, width, outputs)
    } else {
        unsafe addProducts(PlainAccess.self, to: sums, weights, x, width, outputs)
    }
}

/// weights[k * width + j] += scale * derivatives[k] * x[j], for all k below `outputs`.
@_documentation(visibility: internal)
public func addRowSteps(
    _ derivatives: UnsafePointer<Float>, scale: Float, to weights: ParameterPointer, isShared: Bool,
    _ x: UnsafePointer<Float>, width: Int, outputs: Int
) {
    for k in 0..<outputs {
        let share = unsafe scale * derivatives[k]
        if isShared {
            unsafe addScaled(SharedAccess.self, x, share, to: weights + k &* width, width)
        } else {
            unsafe addScaled(PlainAccess.self, x, share, to: weights + k &* width, width)
        }
    }
}

@inline(__always) private func addProducts<Access: ModelAccess>(
    _: Access.Type, to sums: UnsafeMutablePointer<Float>, _ weights: ParameterPointer, _ x: UnsafePointer<Float>,
    _ width: Int, _ outputs: Int
) {
    var first = 0
    // Four outputs share each load of x and have two partial sums each. If fewer outputs remain, the last one is
    // computed repeatedly.
    while first < outputs {
        let last = outputs &- 1
        let a = unsafe weights + first &* width
        let b = unsafe weights + min(first &+ 1, last) &* width
        let c = unsafe weights + min(first &+ 2, last) &* width
        let d = unsafe weights + min(first &+ 3, last) &* width
        var a0 = SIMD8<Float>.zero
        var a1 = SIMD8<Float>.zero
        var b0 = SIMD8<Float>.zero
        var b1 = SIMD8<Float>.zero
        var c0 = a0
        var c1 = a0
        var d0 = a0
        var d1 = a0
        var j = 0
        while j &+ 16 <= width {
            let x0 = unsafe eight(x, j)
            let x1 = unsafe eight(x, j &+ 8)
            unsafe a0.addProduct(Access.loadEight(a + j), x0)
            unsafe b0.addProduct(Access.loadEight(b + j), x0)
            unsafe c0.addProduct(Access.loadEight(c + j), x0)
            unsafe d0.addProduct(Access.loadEight(d + j), x0)
            unsafe a1.addProduct(Access.loadEight(a + (j &+ 8)), x1)
            unsafe b1.addProduct(Access.loadEight(b + (j &+ 8)), x1)
            unsafe c1.addProduct(Access.loadEight(c + (j &+ 8)), x1)
            unsafe d1.addProduct(Access.loadEight(d + (j &+ 8)), x1)
            j &+= 16
        }
        var rest = SIMD4((a0 + a1).sum(), (b0 + b1).sum(), (c0 + c1).sum(), (d0 + d1).sum())
        while j < width {
            let column = unsafe SIMD4(Access.load(a + j), Access.load(b + j), Access.load(c + j), Access.load(d + j))
            unsafe rest.addProduct(column, SIMD4(repeating: x[j]))
            j &+= 1
        }
        for k in 0..<min(4, outputs &- first) { unsafe sums[first &+ k] += rest[k] }
        first &+= 4
    }
}

@inline(__always) private func addScaled<Access: ModelAccess>(
    _: Access.Type, _ x: UnsafePointer<Float>, _ scale: Float, to weights: ParameterPointer, _ width: Int
) {
    let scales = SIMD8<Float>(repeating: scale)
    var j = 0
    while j &+ 8 <= width {
        unsafe Access.storeEight(Access.loadEight(weights + j).addingProduct(scales, eight(x, j)), weights + j)
        j &+= 8
    }
    while j < width {
        unsafe Access.store(Access.load(weights + j).addingProduct(scale, x[j]), weights + j)
        j &+= 1
    }
}
