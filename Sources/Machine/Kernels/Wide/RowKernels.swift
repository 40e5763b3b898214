// Passes single rows through a layer, and rows through the last layer of a network with two classes. These matrices are
// too thin for the kernels in ProductTiles.swift. Every worker thread runs this code.
//
// A `Strip` is a range of adjacent columns. With `isWide: false` it has at most 16, which `load(...).a` holds.

internal import CPlatformShims

/// The dot products of one vector with the first `count` rows of a matrix, 1 to 4. Each has 16 partial sums. `vector`
/// loads the vector's part in a strip.
@inline(always) private func fourDots(
    _ matrix: Matrix, count: Int, length: Int, _ vector: (Strip) -> Floats
) -> SIMD4<Float> {
    // With fewer than 4 rows, the last one is computed repeatedly.
    let last = count &- 1
    var sums = StripRow()
    @inline(always) func add(_ strip: Strip) {
        let x = vector(strip)
        sums.a = unsafe relaxed_fma16(x, strip.load(matrix.first).a, sums.a)
        sums.b = unsafe relaxed_fma16(x, strip.load(row(lesser(1, last), of: matrix)).a, sums.b)
        sums.c = unsafe relaxed_fma16(x, strip.load(row(lesser(2, last), of: matrix)).a, sums.c)
        sums.d = unsafe relaxed_fma16(x, strip.load(row(last, of: matrix)).a, sums.d)
    }
    Strip.forEach(of: length, isWide: false, add)
    return relaxed_totals_of16(sums.a, sums.b, sums.c, sums.d)
}

/// The weights of class 1 minus those of class 0.
@inline(always) private func weightDifferences(of layer: LayerParameters, _ strip: Strip) -> StripRow {
    unsafe strip.load(layer.weights + layer.inputs).adding(-1, times: strip.load(layer.weights))
}

extension LayerKernels {
    /// Like `forward` for a single row, but the result differs by rounding. `sums` needs room for a multiple of 16.
    package static func forwardRow(
        _ layer: LayerParameters, _ inputs: UnsafePointer<Float>, floor: Float, into sums: UnsafeMutablePointer<Float>
    ) {
        @inline(always) func input(_ strip: Strip) -> Floats { unsafe strip.load(inputs).a }
        @inline(always) func fourOutputs(from j: Int, count: Int) -> SIMD4<Float> {
            guard count > 0 else { return SIMD4() }
            let weights: Matrix = unsafe (layer.weights + j &* layer.inputs, layer.inputs)
            return unsafe fourDots(weights, count: lesser(4, count), length: layer.inputs, input)
        }
        // The next layer loads whole vectors. It would have to wait for narrower stores to reach the cache.
        @inline(always) func write(_ strip: Strip) {
            let (j, count) = (strip.first, strip.count)
            let dots = relaxed_join4(
                fourOutputs(from: j, count: count), fourOutputs(from: j &+ 4, count: count &- 4),
                fourOutputs(from: j &+ 8, count: count &- 8), fourOutputs(from: j &+ 12, count: count &- 12))
            let activations = unsafe StripRow(a: dots).adding(strip.load(firstBias(of: layer))).atLeast(floor)
            unsafe Strip(first: j, vectors: 1).store(activations, sums)
        }
        unsafe Strip.forEach(of: layer.outputs, isWide: false, write)
    }

    /// Adds `scale` times the gradient of a single row to `layer`.
    @inline(always) package static func addRowGradient(
        _ derivatives: UnsafePointer<Float>, _ inputs: UnsafePointer<Float>, _ scale: Float, to layer: LayerParameters
    ) {
        let weights: Matrix = unsafe (layer.weights, layer.inputs)
        if unsafe layer.inputs > 128 {
            // About half of the ReLUs are inactive, with a derivative of 0. Skipping their long rows is worth a branch.
            for j in unsafe 0..<layer.outputs where unsafe derivatives[j] != 0 {
                let factor = unsafe scale * derivatives[j]
                @inline(always) func add(_ strip: Strip) {
                    unsafe strip.add(factor, times: strip.load(inputs), to: row(j, of: weights))
                }
                unsafe Strip.forEach(of: layer.inputs, add)
            }
        } else if unsafe layer.inputs > 0 {
            @inline(always) func add(_ strip: Strip) {
                let steps = unsafe strip.load(inputs).times(scale)
                for j in unsafe Range(uncheckedBounds: (0, layer.outputs)) {
                    unsafe strip.add(derivatives[j], times: steps, to: row(j, of: weights))
                }
            }
            unsafe Strip.forEach(of: layer.inputs, add)
        }
        let biases = unsafe firstBias(of: layer)
        if unsafe layer.outputs <= 2 {
            // A strip would use a masked store. A later load must wait for that to reach the cache, unlike a plain one.
            unsafe relaxed_add_product(biases, scale, derivatives[0])
            if unsafe layer.outputs == 2 { unsafe relaxed_add_product(biases + 1, scale, derivatives[1]) }
            return
        }
        @inline(always) func addToBiases(_ strip: Strip) {
            unsafe strip.add(scale, times: strip.load(derivatives), to: biases)
        }
        unsafe Strip.forEach(of: layer.outputs, isWide: false, addToBiases)
    }

    /// The forward and backward pass of a last layer with a softmax of two classes, whose `inputs` come from ReLUs.
    ///
    /// Writes the loss's derivatives with respect to the two scores to `scores`, and those with respect to the ReLUs'
    /// inputs to `earlier`. Returns false if a score is not finite. Only the difference of the scores is computed,
    /// because the probability of class 1 is its sigmoid.
    @inline(always) package static func passTwoClasses(
        _ layer: LayerParameters, _ inputs: Matrix, labels: UnsafePointer<Float>, rows: Int, scores: Matrix,
        into earlier: Matrix
    ) -> Bool {
        let biasDifference = unsafe relaxed_load1(firstBias(of: layer) + 1) - relaxed_load1(firstBias(of: layer))
        @inline(always) func difference(_ strip: Strip) -> Floats { unsafe weightDifferences(of: layer, strip).a }
        // A score that is not finite makes this a NaN.
        var nanCheck: Float = 0
        var i = 0
        @inline(always) func advance(by count: Int) {
            let dots = unsafe fourDots(
                (row(i, of: inputs), inputs.stride), count: count, length: layer.inputs, difference)
            var derivatives = SIMD4<Float>()
            for r in 0..<count {
                derivatives[r] = unsafe sigmoid(dots[r] + biasDifference) - (labels[i &+ r] > 0 ? 1 : 0)
            }
            @inline(always) func passBack(_ strip: Strip) {
                let differences = unsafe weightDifferences(of: layer, strip)
                for r in 0..<count {
                    let gated = unsafe differences.gated(by: strip.load(row(i &+ r, of: inputs)))
                    unsafe strip.store(gated.times(derivatives[r]), row(i &+ r, of: earlier))
                }
            }
            unsafe Strip.forEach(of: layer.inputs, isWide: false, passBack)
            for r in 0..<count {
                let zeroOrNaN = 0 * (dots[r] + biasDifference)
                unsafe row(i &+ r, of: scores)[0] = zeroOrNaN - derivatives[r]
                unsafe row(i &+ r, of: scores)[1] = derivatives[r]
                nanCheck += zeroOrNaN
            }
            i &+= count
        }
        while i &+ 4 <= rows { advance(by: 4) }
        while i < rows { advance(by: 1) }
        return nanCheck == 0
    }

    /// target[j] = source[j] / divisor, rounded to the nearest float. `count` is a multiple of 16, and the divisor is
    /// an integer from 1 to 255.
    package static func expand(
        _ source: UnsafePointer<UInt8>, divisor: Float, into target: UnsafeMutablePointer<Float>, count: Int
    ) {
        // Multiplying by the reciprocal is faster than dividing, but the last bit of the quotient may be wrong. The
        // remainder corrects it.
        let reciprocal = Floats(repeating: 1 / divisor)
        var j = 0
        while j < count {
            let x = unsafe relaxed_float_of_bytes16(source + j)
            let quotient = relaxed_multiply16(x, reciprocal)
            let remainder = relaxed_fma16(quotient, Floats(repeating: -divisor), x)
            unsafe relaxed_store_first16(target + j, relaxed_fma16(remainder, reciprocal, quotient), 16)
            j &+= 16
        }
    }
}
