// Passes rows through a layer by dot products, which read its weights in place. Every worker thread runs this code.
//
// Each dot product has eight partial sums. They fill a register of AVX2, and a register of AVX-512 holds those of two
// outputs.

internal import CPlatformShims

private typealias Eight = SIMD8<Float>

/// Up to four adjacent outputs of a layer with at least 8 inputs.
@unsafe private struct Outputs {
    /// With fewer than 4 outputs, the last one is computed repeatedly.
    let weights: (UnsafePointer<Float>, UnsafePointer<Float>, UnsafePointer<Float>, UnsafePointer<Float>)
    let biases: SIMD4<Float>
    let first: Int
    let count: Int
    let length: Int
    /// The lower bound of a result: 0 for a ReLU.
    let floor: Float

    @inline(__always) init(of layer: LayerParameters, from first: Int, floor: Float) {
        let count = unsafe lesser(4, layer.outputs &- first)
        @inline(__always) func weightRow(_ j: Int) -> UnsafePointer<Float> {
            unsafe UnsafePointer(layer.weights + (first &+ lesser(j, count &- 1)) &* layer.inputs)
        }
        unsafe weights = (weightRow(0), weightRow(1), weightRow(2), weightRow(3))
        unsafe biases = relaxed_load_first8(firstBias(of: layer) + first, count).lowHalf
        unsafe self.first = first
        unsafe self.count = count
        unsafe length = layer.inputs
        unsafe self.floor = floor
    }

    /// Calls `body` for each eight inputs, with their number.
    @inline(__always) func forEachEight(_ body: (_ first: Int, _ count: Int) -> Void) {
        var p = 0
        while unsafe p &+ 8 <= length {
            body(p, 8)
            p &+= 8
        }
        if unsafe p < length { unsafe body(p, length & 7) }
    }

    /// Adds the biases, applies the floor, and stores the results in `row`.
    @inline(__always) func write(_ dots: SIMD4<Float>, to row: UnsafeMutablePointer<Float>) {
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

/// The dot products of one row with four outputs, lane by lane.
private struct DotSums {
    var s0 = Eight()
    var s1 = Eight()
    var s2 = Eight()
    var s3 = Eight()

    /// With `isHalf`, only the first two count.
    @inline(__always) func totals(isHalf: Bool) -> SIMD4<Float> {
        isHalf ? relaxed_totals8(s0, s1, s0, s1) : relaxed_totals8(s0, s1, s2, s3)
    }
}

/// Computes a tile: the outputs of 1 or 3 rows of `a`, whose sums are `u`, `v` and `w`. With `isHalf`, it computes only
/// two outputs. Callers pass constants for `rows` and `isHalf`.
@inline(__always) private func dotTile(rows: Int, _ a: Matrix, _ outputs: Outputs, isHalf: Bool, into c: Matrix) {
    var u = DotSums()
    var v = DotSums()
    var w = DotSums()
    @inline(__always) func add(at p: Int, count: Int) {
        @inline(__always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe relaxed_load_first8(row + p, count)
        }
        let x = unsafe values(a.first)
        let (y, z) = unsafe rows > 1 ? (values(row(1, of: a)), values(row(2, of: a))) : (x, x)
        let c0 = unsafe values(outputs.weights.0)
        u.s0 = relaxed_fma8(x, c0, u.s0)
        v.s0 = relaxed_fma8(y, c0, v.s0)
        w.s0 = relaxed_fma8(z, c0, w.s0)
        let c1 = unsafe values(outputs.weights.1)
        u.s1 = relaxed_fma8(x, c1, u.s1)
        v.s1 = relaxed_fma8(y, c1, v.s1)
        w.s1 = relaxed_fma8(z, c1, w.s1)
        if isHalf { return }
        let c2 = unsafe values(outputs.weights.2)
        u.s2 = relaxed_fma8(x, c2, u.s2)
        v.s2 = relaxed_fma8(y, c2, v.s2)
        w.s2 = relaxed_fma8(z, c2, w.s2)
        let c3 = unsafe values(outputs.weights.3)
        u.s3 = relaxed_fma8(x, c3, u.s3)
        v.s3 = relaxed_fma8(y, c3, v.s3)
        w.s3 = relaxed_fma8(z, c3, w.s3)
    }
    unsafe outputs.forEachEight(add)
    unsafe outputs.write(u.totals(isHalf: isHalf), to: c.first)
    if rows > 1 {
        unsafe outputs.write(v.totals(isHalf: isHalf), to: row(1, of: c))
        unsafe outputs.write(w.totals(isHalf: isHalf), to: row(2, of: c))
    }
}

/// `dotTile` for 8 rows, with two outputs in each register of 16 lanes.
@inline(__always) private func pairedTile(_ a: Matrix, _ outputs: Outputs, isHalf: Bool, into c: Matrix) {
    let zero = StripRow()
    var sums = (zero, zero, zero, zero, zero, zero, zero, zero)
    @inline(__always) func forEachRow(_ body: (_ r: Int, inout StripRow) -> Void) {
        body(0, &sums.0)
        body(1, &sums.1)
        body(2, &sums.2)
        body(3, &sums.3)
        body(4, &sums.4)
        body(5, &sums.5)
        body(6, &sums.6)
        body(7, &sums.7)
    }
    @inline(__always) func add(at p: Int, count: Int) {
        @inline(__always) func values(_ row: UnsafePointer<Float>) -> Eight {
            unsafe relaxed_load_first8(row + p, count)
        }
        let first = unsafe relaxed_join8(values(outputs.weights.0), values(outputs.weights.1))
        let second = unsafe isHalf ? first : relaxed_join8(values(outputs.weights.2), values(outputs.weights.3))
        @inline(__always) func addRow(_ r: Int, _ sum: inout StripRow) {
            // The rows are this thread's own. A plain load of them fills both halves without a shuffle.
            let inputRow = unsafe row(r, of: a)
            let x = unsafe count == 8 ? UnsafeRawPointer(inputRow + p).loadUnaligned(as: Eight.self) : values(inputRow)
            sum.a = relaxed_fma16(relaxed_join8(x, x), first, sum.a)
            sum.b = relaxed_fma16(relaxed_join8(x, x), second, sum.b)
        }
        forEachRow(addRow)
    }
    unsafe outputs.forEachEight(add)
    @inline(__always) func write(_ r: Int, _ sum: inout StripRow) {
        unsafe outputs.write(relaxed_totals16(sum.a, isHalf ? sum.a : sum.b), to: row(r, of: c))
    }
    forEachRow(write)
}

extension LayerKernels {
    /// `forward` for a layer with at least 8 inputs. `inPairs` selects the tiles that are designed for AVX-512. It is a
    /// parameter so that tests can run those tiles on other processors too.
    @inline(__always) package static func dotProducts(
        _ layer: LayerParameters, _ inputs: Matrix, rows: Int, floor: Float, into sums: Matrix, inPairs: Bool
    ) {
        // A block of rows (about 128 KB) stays in the second-level cache while it is multiplied by all weights.
        let blockRows = unsafe 24 &* (1 &+ 1_250 / layer.inputs)
        var first = 0
        while first < rows {
            let end = lesser(first &+ blockRows, rows)
            @inline(__always) func multiply(_ outputs: Outputs, isHalf: Bool) {
                var i = first
                @inline(__always) func advance(by count: Int) {
                    let a: Matrix = unsafe (row(i, of: inputs), inputs.stride)
                    let c: Matrix = unsafe (row(i, of: sums), sums.stride)
                    if count == 8 {
                        unsafe pairedTile(a, outputs, isHalf: isHalf, into: c)
                    } else {
                        unsafe dotTile(rows: count, a, outputs, isHalf: isHalf, into: c)
                    }
                    i &+= count
                }
                while inPairs && i &+ 8 <= end { advance(by: 8) }
                while i &+ 3 <= end { advance(by: 3) }
                while i < end { advance(by: 1) }
            }
            var j = 0
            while unsafe j &+ 2 < layer.outputs {
                unsafe multiply(Outputs(of: layer, from: j, floor: floor), isHalf: false)
                j &+= 4
            }
            if unsafe j < layer.outputs { unsafe multiply(Outputs(of: layer, from: j, floor: floor), isHalf: true) }
            first = end
        }
    }
}
