// Divides the columns of a matrix into strips that fit into registers. Every worker thread runs this code.
//
// All loads and stores are atomic in each lane, so a matrix may be a part of a shared model: see FactorKernels.swift.

internal import CPlatformShims

/// Rows of floats that begin `stride` floats apart.
package typealias Matrix = (first: UnsafeMutablePointer<Float>, stride: Int)

/// A layer's parameters: a row of `inputs` weights for each output, and then a bias for each output.
package typealias LayerParameters = (weights: UnsafeMutablePointer<Float>, inputs: Int, outputs: Int)

/// The kernels of a network's layers. `DenseLayers` calls them for the widest instructions that the processor has.
///
/// The order of each sum is the same on every processor.
package enum LayerKernels {}

@inline(always) func lesser(_ a: Int, _ b: Int) -> Int { a < b ? a : b }

@inline(always) func row(_ i: Int, of matrix: Matrix) -> UnsafeMutablePointer<Float> {
    unsafe matrix.first + i &* matrix.stride
}

@inline(always) func firstBias(of layer: LayerParameters) -> UnsafeMutablePointer<Float> {
    unsafe layer.weights + layer.inputs &* layer.outputs
}

/// One row of a `Strip`, in up to four vectors of 16 floats. The compiler drops those that the strip does not use.
struct StripRow {
    var a = Floats()
    var b = Floats()
    var c = Floats()
    var d = Floats()

    @inline(always) func map(_ other: StripRow, _ body: (Floats, Floats) -> Floats) -> StripRow {
        StripRow(a: body(a, other.a), b: body(b, other.b), c: body(c, other.c), d: body(d, other.d))
    }

    @inline(always) func adding(_ factor: Float, times other: StripRow) -> StripRow {
        map(other) { relaxed_fma16(Floats(repeating: factor), $1, $0) }
    }

    @inline(always) func adding(_ other: StripRow) -> StripRow { map(other) { relaxed_add16($0, $1) } }

    @inline(always) func times(_ factor: Float) -> StripRow {
        map(self) { values, _ in relaxed_multiply16(Floats(repeating: factor), values) }
    }

    /// With a floor of 0, this is a ReLU. A NaN stays a NaN, so that the run ends as diverged.
    @inline(always) func atLeast(_ floor: Float) -> StripRow {
        map(self) { values, _ in relaxed_max16(Floats(repeating: floor), values) }
    }

    /// Passes derivatives back through ReLUs: a derivative becomes 0 where its activation is at most 0.
    @inline(always) func gated(by activations: StripRow) -> StripRow { map(activations) { relaxed_gate16($0, $1) } }
}

/// Adjacent columns that fill 1, 2 or 4 vectors. Its methods take a pointer to column 0 of a row.
struct Strip {
    let first: Int  // the index of the first column
    let vectors: Int
    /// The lanes in use in each vector. Only a strip of one vector may have fewer than 16.
    var lanes = 16

    var count: Int { @inline(always) get { vectors &* lanes } }

    /// Calls `body` for the strips of `columns` columns, each time with a constant number of vectors. Pass a function
    /// that is always inlined. Unless `isWide`, every strip has one vector.
    @inline(always) static func forEach(of columns: Int, isWide: Bool = true, _ body: (Strip) -> Void) {
        var first = 0
        @inline(always) func advance(by vectors: Int) {
            body(Strip(first: first, vectors: vectors))
            first &+= 16 &* vectors
        }
        while isWide && first &+ 64 <= columns { advance(by: 4) }
        if isWide && first &+ 32 <= columns { advance(by: 2) }
        while first &+ 16 <= columns { advance(by: 1) }
        if first < columns { body(Strip(first: first, vectors: 1, lanes: columns &- first)) }
    }

    @inline(always) func load(_ row: UnsafePointer<Float>) -> StripRow {
        var values = StripRow()
        unsafe values.a = relaxed_load_first16(row + first, lanes)
        if vectors > 1 { unsafe values.b = relaxed_load_first16(row + first + 16, 16) }
        if vectors > 2 {
            unsafe values.c = relaxed_load_first16(row + first + 32, 16)
            unsafe values.d = relaxed_load_first16(row + first + 48, 16)
        }
        return values
    }

    @inline(always) func store(_ values: StripRow, _ row: UnsafeMutablePointer<Float>) {
        unsafe relaxed_store_first16(row + first, values.a, lanes)
        if vectors > 1 { unsafe relaxed_store_first16(row + first + 16, values.b, 16) }
        if vectors > 2 {
            unsafe relaxed_store_first16(row + first + 32, values.c, 16)
            unsafe relaxed_store_first16(row + first + 48, values.d, 16)
        }
    }

    @inline(always) func add(_ factor: Float, times values: StripRow, to row: UnsafeMutablePointer<Float>) {
        unsafe store(load(row).adding(factor, times: values), row)
    }

    @inline(always) func prefetch(_ row: UnsafePointer<Float>) {
        for vector in 0..<vectors { unsafe relaxed_prefetch(row + first + 16 &* vector) }
    }
}
