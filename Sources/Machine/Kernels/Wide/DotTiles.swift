// Passes rows through a layer by dot products, which read its weights in place. Every worker thread runs this code.
//
// A tile is a few rows times up to four outputs, whose sums all stay in registers. Each dot product has eight partial
// sums. They fill a register of AVX2, and a register of AVX-512 holds those of two outputs.

internal import CPlatformShims

private typealias Eight = SIMD8<Float>

/// Up to four adjacent outputs of a layer with at least 8 inputs.
@unsafe private struct TileOutputs {
    /// With fewer than 4 outputs, the last one is computed repeatedly.
    let weights: (UnsafePointer<Float>, UnsafePointer<Float>, UnsafePointer<Float>, UnsafePointer<Float>)
    let biases: SIMD4<Float>
    /// The index of the first output in the layer, and the number of outputs.
    let first: Int
    let count: Int
    let inputCount: Int
    /// The lower bound of a result: 0 for a ReLU.
    let floor: Float

    @inline(always) init(of layer: LayerParameters, from first: Int, floor: Float) {
        let count = unsafe lesser(4, layer.outputs &- first)
        @inline(always) func weightRow(_ j: Int) -> UnsafePointer<Float> {
            unsafe UnsafePointer(layer.weights + (first &+ lesser(j, count &- 1)) &* layer.inputs)
        }
        unsafe weights = (weightRow(0), weightRow(1), weightRow(2), weightRow(3))
        unsafe biases = relaxed_load_first8(firstBias(of: layer) + first, count).lowHalf
        unsafe self.first = first
        unsafe self.count = count
        unsafe inputCount = layer.inputs
        unsafe self.floor = floor
    }

    /// Calls `body` for each group of eight inputs. The last group may be smaller.
    @inline(always) func forEachEight(_ body: (_ first: Int, _ count: Int) -> Void) {
        var p = 0
        while unsafe p &+ 8 <= inputCount {
            body(p, 8)
            p &+= 8
        }
        if unsafe p < inputCount { unsafe body(p, inputCount & 7) }
    }

    /// Adds the biases, applies the floor, and stores the results in `row`.
    @inline(always) func write(_ dots: SIMD4<Float>, to row: UnsafeMutablePointer<Float>) {
        let sums = unsafe relaxed_sum_at_least4(dots, biases, floor)
        let target = unsafe row + first
        if unsafe count == 4 {
            return unsafe UnsafeMutableRawPointer(target).storeBytes(of: sums, as: SIMD4<Float>.self)
        }
        unsafe target[0] = sums.x
        if unsafe count > 1 { unsafe target[1] = sums.y }
        if unsafe count > 2 { unsafe target[2] = sums.z }
    }
}

/// The partial sums of one row's dot products with four outputs.
private struct DotSums {
    var s0 = Eight()
    var s1 = Eight()
    var s2 = Eight()
    var s3 = Eight()

    /// The four dot products. With `onlyTwo`, the last two repeat the first two.
    @inline(always) func totals(onlyTwo: Bool) -> SIMD4<Float> {
        onlyTwo ? relaxed_totals8(s0, s1, s0, s1) : relaxed_totals8(s0, s1, s2, s3)
    }
}

/// Computes the outputs for 1 or 3 rows of the inputs `a`, and writes them to the same rows of `c`. With `onlyTwo`, it
/// computes two outputs instead of four. Callers pass constants for `rows` and `onlyTwo`.
@inline(always) private func computeTile(
    rows: Int, _ a: Matrix, _ outputs: TileOutputs, onlyTwo: Bool, into c: Matrix
) {
    var row0 = DotSums()
    var row1 = DotSums()
    var row2 = DotSums()
    @inline(always) func add(at p: Int, count: Int) {
        @inline(always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe relaxed_load_first8(row + p, count)
        }
        // x, y and z are the inputs of the three rows. With a single row, `row1` and `row2` are never stored.
        let x = unsafe values(a.first)
        let (y, z) = unsafe rows > 1 ? (values(row(1, of: a)), values(row(2, of: a))) : (x, x)
        let weights0 = unsafe values(outputs.weights.0)
        row0.s0 = relaxed_fma8(x, weights0, row0.s0)
        row1.s0 = relaxed_fma8(y, weights0, row1.s0)
        row2.s0 = relaxed_fma8(z, weights0, row2.s0)
        let weights1 = unsafe values(outputs.weights.1)
        row0.s1 = relaxed_fma8(x, weights1, row0.s1)
        row1.s1 = relaxed_fma8(y, weights1, row1.s1)
        row2.s1 = relaxed_fma8(z, weights1, row2.s1)
        if onlyTwo { return }
        let weights2 = unsafe values(outputs.weights.2)
        row0.s2 = relaxed_fma8(x, weights2, row0.s2)
        row1.s2 = relaxed_fma8(y, weights2, row1.s2)
        row2.s2 = relaxed_fma8(z, weights2, row2.s2)
        let weights3 = unsafe values(outputs.weights.3)
        row0.s3 = relaxed_fma8(x, weights3, row0.s3)
        row1.s3 = relaxed_fma8(y, weights3, row1.s3)
        row2.s3 = relaxed_fma8(z, weights3, row2.s3)
    }
    unsafe outputs.forEachEight(add)
    unsafe outputs.write(row0.totals(onlyTwo: onlyTwo), to: c.first)
    if rows > 1 {
        unsafe outputs.write(row1.totals(onlyTwo: onlyTwo), to: row(1, of: c))
        unsafe outputs.write(row2.totals(onlyTwo: onlyTwo), to: row(2, of: c))
    }
}

/// `computeTile` for 8 rows, with two outputs in each register of 16 lanes.
@inline(always) private func computePairedTile(_ a: Matrix, _ outputs: TileOutputs, onlyTwo: Bool, into c: Matrix) {
    // For each row, the vector `.a` has the partial sums of outputs 0 and 1, and `.b` those of outputs 2 and 3.
    let zero = StripRow()
    var sums = (zero, zero, zero, zero, zero, zero, zero, zero)
    @inline(always) func forEachRow(_ body: (_ r: Int, inout StripRow) -> Void) {
        body(0, &sums.0)
        body(1, &sums.1)
        body(2, &sums.2)
        body(3, &sums.3)
        body(4, &sums.4)
        body(5, &sums.5)
        body(6, &sums.6)
        body(7, &sums.7)
    }
    @inline(always) func add(at p: Int, count: Int) {
        @inline(always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe relaxed_load_first8(row + p, count)
        }
        let weights01 = unsafe relaxed_join8(values(outputs.weights.0), values(outputs.weights.1))
        let weights23 = unsafe onlyTwo ? weights01 : relaxed_join8(values(outputs.weights.2), values(outputs.weights.3))
        @inline(always) func addRow(_ r: Int, _ sum: inout StripRow) {
            // The rows are this thread's own. A plain load of them fills both halves without a shuffle.
            let inputRow = unsafe row(r, of: a)
            let x = unsafe count == 8 ? loadOwn(inputRow + p) : values(inputRow)
            sum.a = relaxed_fma16(relaxed_join8(x, x), weights01, sum.a)
            sum.b = relaxed_fma16(relaxed_join8(x, x), weights23, sum.b)
        }
        forEachRow(addRow)
    }
    unsafe outputs.forEachEight(add)
    @inline(always) func write(_ r: Int, _ sum: inout StripRow) {
        unsafe outputs.write(relaxed_totals16(sum.a, onlyTwo ? sum.a : sum.b), to: row(r, of: c))
    }
    forEachRow(write)
}

/// A plain load. Inside the large tiles, the compiler would leave `loadUnaligned` as a call.
@inline(__always) private func loadOwn(_ from: UnsafePointer<Float>) -> Eight {
    unsafe UnsafeRawPointer(from).loadUnaligned(as: Eight.self)
}

/// Computes some outputs for some rows, tile by tile.
@inline(always) private func computeBlock(
    rows: Int, _ inputs: Matrix, outputs: (first: Int, end: Int), of layer: LayerParameters, floor: Float,
    into sums: Matrix, inPairs: Bool
) {
    @inline(always) func multiply(_ outputs: TileOutputs, onlyTwo: Bool) {
        var i = 0
        @inline(always) func advance(by count: Int) {
            let a: Matrix = unsafe (row(i, of: inputs), inputs.stride)
            let c: Matrix = unsafe (row(i, of: sums), sums.stride)
            if count == 8 {
                unsafe computePairedTile(a, outputs, onlyTwo: onlyTwo, into: c)
            } else {
                unsafe computeTile(rows: count, a, outputs, onlyTwo: onlyTwo, into: c)
            }
            i &+= count
        }
        while inPairs && i &+ 8 <= rows { advance(by: 8) }
        while i &+ 3 <= rows { advance(by: 3) }
        while i < rows { advance(by: 1) }
    }
    // Takes four outputs at a time while at least three are left, and then the last one or two.
    var j = outputs.first
    while j &+ 2 < outputs.end {
        unsafe multiply(TileOutputs(of: layer, from: j, floor: floor), onlyTwo: false)
        j &+= 4
    }
    if j < outputs.end { unsafe multiply(TileOutputs(of: layer, from: j, floor: floor), onlyTwo: true) }
}

extension LayerKernels {
    /// sums = max(`floor`, inputs W^T + b), for a layer with at least 8 inputs. `inPairs` selects the tiles that are
    /// designed for AVX-512. It is a parameter so that tests can run those tiles on other processors too.
    @inline(always) package static func dotProducts(
        _ layer: LayerParameters, _ inputs: Matrix, rows: Int, floor: Float, into sums: Matrix, inPairs: Bool
    ) {
        // The rows and the outputs are taken in blocks, so that one operand of a tile is in the first-level cache and
        // the other in the second. That is the operand of which a tile reads more: 8 rows with AVX-512, and 4 rows of
        // weights with AVX2. A block of the other has about 120 KB. 24 divides into tiles of 3 or 4.
        let largeBlock = unsafe 24 &* (1 &+ 1_250 / layer.inputs)
        let (blockRows, blockOutputs) = unsafe inPairs ? (8, largeBlock) : (largeBlock, layer.outputs)
        var firstOutput = 0
        while unsafe firstOutput < layer.outputs {
            let outputEnd = unsafe lesser(firstOutput &+ blockOutputs, layer.outputs)
            var first = 0
            while first < rows {
                let a: Matrix = unsafe (row(first, of: inputs), inputs.stride)
                let c: Matrix = unsafe (row(first, of: sums), sums.stride)
                unsafe computeBlock(
                    rows: lesser(blockRows, rows &- first), a, outputs: (firstOutput, outputEnd), of: layer,
                    floor: floor, into: c, inPairs: inPairs)
                first &+= blockRows
            }
            firstOutput = outputEnd
        }
    }
}
