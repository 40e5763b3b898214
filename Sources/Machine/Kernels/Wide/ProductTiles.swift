// Multiplies the matrices of a layer tile by tile, with the sums of a tile in registers. Every worker thread runs this
// code.
//
// A `Strip` is up to 64 adjacent columns, in 1, 2 or 4 vectors of 16 floats. A `StripRow` holds one row of a strip, and
// a tile is up to 8 such rows. A strip's `load` and `store` take the start of a whole row, and add `strip.first` to it.

internal import CPlatformShims

/// C = A B, for A of `rows` x `depth`. Callers pass a constant for `epilogue`.
@unsafe private struct Product {
    /// What is done with the sums before they are stored.
    enum Epilogue {
        /// C = max(floor, biases + A B). `scalar` is the floor, and `operand` is the row of biases.
        case activation
        /// C = A B, but 0 where a ReLU was inactive. `operand` has the activations; nil if there are no ReLUs.
        case derivative
        /// C = old + scale A B. `scalar` is the scale, and `operand` has the old values; nil counts as 0.
        case step
    }

    let a: UnsafePointer<Float>
    /// The distances between the rows of A, and between its columns.
    let strides: (row: Int, column: Int)
    let c: Matrix
    let rows: Int
    let depth: Int
    let epilogue: Epilogue
    let operand: Matrix?
    var scalar: Float = 0

    /// Only AVX-512, where a vector takes one register, has enough registers for several rows of several vectors.
    static var hasWideTiles: Bool { @inline(always) get { partCount == 1 } }

    /// Computes a strip of C, with the tallest tiles first.
    @inline(always) func multiply(by b: Matrix, _ strip: Strip) {
        var i = 0
        @inline(always) func advance(by count: Int) {
            unsafe tile(from: i, rows: count, b, strip)
            i &+= count
        }
        if unsafe Self.hasWideTiles && strip.vectors < 4 {
            while unsafe i &+ 8 <= rows { advance(by: 8) }
        } else {
            // The last 8 rows are 4 + 4, not 6 + 2: two rows have too few independent sums to keep the processor busy.
            while unsafe i &+ 6 <= rows && i &+ 8 != rows { advance(by: 6) }
        }
        while unsafe i &+ 4 <= rows { advance(by: 4) }
        if unsafe i &+ 2 <= rows { advance(by: 2) }
        if unsafe i < rows { advance(by: 1) }
    }

    /// Computes a strip of a single row. A narrow one has several partial sums, so that no addition waits for another.
    @inline(always) func multiplyRow(by b: Matrix, _ strip: Strip) {
        var sums = (StripRow(), StripRow(), StripRow(), StripRow())
        var p = 0
        @inline(always) func add(to sum: inout StripRow) {
            sum = unsafe sum.adding(a[p], times: strip.load(row(p, of: b)))
            p &+= 1
        }
        while unsafe strip.vectors == 1 && p &+ 4 <= depth {
            add(to: &sums.0)
            add(to: &sums.1)
            add(to: &sums.2)
            add(to: &sums.3)
        }
        while unsafe strip.vectors == 2 && p &+ 2 <= depth {
            add(to: &sums.0)
            add(to: &sums.1)
        }
        while unsafe p < depth { add(to: &sums.0) }
        if strip.vectors < 4 { sums.0 = sums.0.adding(sums.1).adding(sums.2.adding(sums.3)) }
        unsafe strip.store(finished(sums.0, row: 0, strip), c.first)
    }

    /// Computes up to 8 rows of a strip. Callers pass a constant for `count`.
    @inline(always) func tile(from i: Int, rows count: Int, _ b: Matrix, _ strip: Strip) {
        let start = unsafe epilogue == .activation ? strip.load(operand.unsafelyUnwrapped.first) : StripRow()
        var sums = (start, start, start, start, start, start, start, start)
        @inline(always) func forEachRow(_ body: (_ r: Int, inout StripRow) -> Void) {
            body(0, &sums.0)
            if count > 1 { body(1, &sums.1) }
            if count > 2 { body(2, &sums.2) }
            if count > 3 { body(3, &sums.3) }
            if count > 4 { body(4, &sums.4) }
            if count > 5 { body(5, &sums.5) }
            if count > 6 { body(6, &sums.6) }
            if count > 7 { body(7, &sums.7) }
        }
        var columnOfA = unsafe a + i &* strides.row
        var rowOfB = unsafe b.first
        var depthLeft = unsafe depth
        repeat {
            let values = unsafe strip.load(rowOfB)
            @inline(always) func add(_ r: Int, _ sum: inout StripRow) {
                sum = unsafe sum.adding(columnOfA[r &* strides.row], times: values)
            }
            forEachRow(add)
            unsafe columnOfA += strides.column
            unsafe rowOfB += b.stride
            depthLeft &-= 1
        } while depthLeft > 0
        @inline(always) func write(_ r: Int, _ sum: inout StripRow) {
            unsafe strip.store(finished(sum, row: i &+ r, strip), row(i &+ r, of: c))
        }
        forEachRow(write)
    }

    /// Applies `epilogue` to the sums of row `i`.
    @inline(always) private func finished(_ sum: StripRow, row i: Int, _ strip: Strip) -> StripRow {
        if unsafe epilogue == .activation { return unsafe sum.atLeast(scalar) }
        guard let operand = unsafe operand else { return unsafe epilogue == .step ? sum.times(scalar) : sum }
        let operandRow = unsafe strip.load(row(i, of: operand))
        return unsafe epilogue == .step ? operandRow.adding(scalar, times: sum) : sum.gated(by: operandRow)
    }
}

extension LayerKernels {
    /// The floats of scratch space that `forward` and `backward` need for a layer.
    package static func scratchCount(inputs: Int, outputs: Int) -> Int {
        // The space holds one strip of 64 columns. `backward` needs a row of it for each output. `forward` needs one
        // for each input, and some more because `transpose` writes whole squares of 8 x 8.
        let transposedRows = usesDotProducts(inputs: inputs, outputs: outputs) ? 0 : inputs &+ 8
        return 64 &* (transposedRows > outputs ? transposedRows : outputs)
    }

    /// Dot products read the weights in place, but must sum their lanes for each result. That pays only if the rows are
    /// long, or the outputs few.
    @inline(always) private static func usesDotProducts(inputs: Int, outputs: Int) -> Bool {
        inputs >= 256 || (inputs >= 16 && outputs < 8) || (inputs >= 128 && outputs < 16)
    }

    /// sums = max(`floor`, inputs W^T + b). A row's result depends neither on the other rows nor on their number.
    package static func forward(
        _ layer: LayerParameters, _ inputs: Matrix, rows: Int, floor: Float, into sums: Matrix,
        scratch: UnsafeMutablePointer<Float>
    ) {
        if unsafe usesDotProducts(inputs: layer.inputs, outputs: layer.outputs) {
            return unsafe dotProducts(layer, inputs, rows: rows, floor: floor, into: sums, inPairs: partCount == 1)
        }
        let product = unsafe Product(
            a: inputs.first, strides: (inputs.stride, 1), c: sums, rows: rows, depth: layer.inputs,
            epilogue: .activation, operand: (firstBias(of: layer), 0), scalar: floor)
        @inline(always) func multiply(_ strip: Strip) {
            let stride = 16 &* strip.vectors
            unsafe transpose(layer, outputs: strip.first, count: strip.count, into: (scratch, stride))
            // The scratch space begins with this strip, so the offset that `strip.load` adds must be subtracted.
            unsafe product.multiply(by: (scratch - strip.first, stride), strip)
        }
        unsafe Strip.forEach(of: layer.outputs, isWide: Product.hasWideTiles, multiply)
    }

    /// Writes the weights of `count` outputs as the columns of `t`, in squares of 8 x 8. Full squares have their own
    /// loop, in which their size is a constant.
    @inline(never) private static func transpose(
        _ layer: LayerParameters, outputs first: Int, count: Int, into t: Matrix
    ) {
        let inputs = unsafe layer.inputs
        var j = 0
        while j < count {
            let from = unsafe layer.weights + (first &+ j) &* inputs
            var p = 0
            while j &+ 8 <= count && p &+ 8 <= inputs {
                unsafe relaxed_transpose8(from + p, inputs, 8, 8, row(p, of: t) + j, t.stride)
                p &+= 8
            }
            while p < inputs {
                unsafe relaxed_transpose8(from + p, inputs, count &- j, inputs &- p, row(p, of: t) + j, t.stride)
                p &+= 8
            }
            j &+= 8
        }
    }

    /// earlier = later W, where `later` has the derivatives with respect to the layer's sums. The result is 0 where
    /// `gate`, the activations of the preceding ReLUs, is at most 0. A single row needs no scratch space.
    package static func backward(
        _ layer: LayerParameters, _ later: Matrix, rows: Int, gate: Matrix?, into earlier: Matrix,
        scratch: UnsafeMutablePointer<Float>?
    ) {
        let weights: Matrix = unsafe (layer.weights, layer.inputs)
        let product = unsafe Product(
            a: later.first, strides: (later.stride, 1), c: earlier, rows: rows, depth: layer.outputs,
            epilogue: .derivative, operand: gate)
        @inline(always) func multiplyRow(_ strip: Strip) { unsafe product.multiplyRow(by: weights, strip) }
        if rows == 1 { return unsafe Strip.forEach(of: layer.inputs, multiplyRow) }
        // The rows of a large layer are far apart, and would evict each other from the first-level cache. So each strip
        // is first packed into the scratch space.
        let isWorthPacking = unsafe rows > 12 && layer.inputs &* layer.outputs > 8_192
        let packed = unsafe isWorthPacking ? scratch : nil
        @inline(always) func multiply(_ strip: Strip) {
            var b = unsafe weights
            if let packed = unsafe packed {
                unsafe b = (packed - strip.first, 16 &* strip.vectors)
                for p in unsafe 0..<layer.outputs { unsafe strip.store(strip.load(row(p, of: weights)), row(p, of: b)) }
            }
            unsafe product.multiply(by: b, strip)
        }
        unsafe Strip.forEach(of: layer.inputs, isWide: Product.hasWideTiles, multiply)
    }

    /// Adds `scale` times the gradient of some rows to `layer`, or overwrites it unless `isAdding`.
    package static func addGradient(
        _ derivatives: Matrix, _ inputs: Matrix, rows: Int, scale: Float, to layer: LayerParameters, isAdding: Bool
    ) {
        let weights: Matrix = unsafe (layer.weights, layer.inputs)
        // The gradient of the weights is derivatives^T inputs. Swapping the strides transposes A.
        let product = unsafe Product(
            a: derivatives.first, strides: (1, derivatives.stride), c: weights, rows: layer.outputs, depth: rows,
            epilogue: .step, operand: isAdding ? weights : nil, scalar: scale)
        @inline(always) func multiply(_ strip: Strip) { unsafe product.multiply(by: inputs, strip) }
        unsafe Strip.forEach(of: layer.inputs, isWide: Product.hasWideTiles, multiply)

        // The gradient of the biases is the sum of the rows of `derivatives`.
        @inline(always) func addToBiases(_ strip: Strip) {
            var sums = (a: StripRow(), b: StripRow(), c: StripRow(), d: StripRow())
            var i = 0
            while i &+ 4 <= rows {
                sums.a = unsafe sums.a.adding(strip.load(row(i, of: derivatives)))
                sums.b = unsafe sums.b.adding(strip.load(row(i &+ 1, of: derivatives)))
                sums.c = unsafe sums.c.adding(strip.load(row(i &+ 2, of: derivatives)))
                sums.d = unsafe sums.d.adding(strip.load(row(i &+ 3, of: derivatives)))
                i &+= 4
            }
            for i in i..<rows { sums.a = unsafe sums.a.adding(strip.load(row(i, of: derivatives))) }
            let sum = sums.a.adding(sums.b).adding(sums.c.adding(sums.d))
            let old = unsafe isAdding ? strip.load(firstBias(of: layer)) : StripRow()
            unsafe strip.store(old.adding(scale, times: sum), firstBias(of: layer))
        }
        unsafe Strip.forEach(of: layer.outputs, isWide: Product.hasWideTiles, addToBiases)
    }
}
