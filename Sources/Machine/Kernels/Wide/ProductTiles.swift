// Multiplies matrices tile by tile, with the sums of a tile in registers. Each thread runs this code on its own memory.
//
// A is m x k, B is k x n, and C is m x n. The rows of C are contiguous.

internal import CPlatformShims

/// The number of lanes in a register. A panel of B is two registers wide.
private var lanes: Int { @inline(__always) get { Lanes.scalarCount } }
private var panel: Int { @inline(__always) get { 2 &* Lanes.scalarCount } }

@inline(__always) func lesser(_ a: Int, _ b: Int) -> Int { a < b ? a : b }

@inline(__always) private func register(_ from: UnsafePointer<Float>) -> Lanes {
    unsafe UnsafeRawPointer(from).loadUnaligned(as: Lanes.self)
}

@inline(__always) private func put(_ values: Lanes, _ to: UnsafeMutablePointer<Float>) {
    unsafe UnsafeMutableRawPointer(to).storeBytes(of: values, as: Lanes.self)
}

// MARK: Sums of outer products

/// One row of a tile: the sums of `panel` adjacent elements of C.
private struct PanelSums {
    var low = Lanes()
    var high = Lanes()

    @inline(__always) mutating func add(_ factor: Float, times b: (low: Lanes, high: Lanes)) {
        let factors = Lanes(repeating: factor)
        low = multiplyAdd(factors, b.low, low)
        high = multiplyAdd(factors, b.high, high)
    }

    @inline(__always) func write(to c: UnsafeMutablePointer<Float>, adding: Bool) {
        unsafe put(adding ? register(c) + low : low, c)
        unsafe put(adding ? register(c + lanes) + high : high, c + lanes)
    }
}

/// Computes up to 6 rows and `panel` columns of C from a packed panel of B. Callers pass a constant for `rows`.
@inline(__always) private func tile(
    rows: Int, _ a: UnsafePointer<Float>, _ steps: (row: Int, column: Int), _ b: UnsafePointer<Float>, depth: Int,
    into c: UnsafeMutablePointer<Float>, stride: Int, adding: Bool
) {
    var s0 = PanelSums()
    var s1 = PanelSums()
    var s2 = PanelSums()
    var s3 = PanelSums()
    var s4 = PanelSums()
    var s5 = PanelSums()
    var a = unsafe a
    var b = unsafe b
    var left = depth
    repeat {
        let values = unsafe (register(b), register(b + lanes))
        unsafe s0.add(a[0], times: values)
        if rows > 1 { unsafe s1.add(a[steps.row], times: values) }
        if rows > 2 { unsafe s2.add(a[2 &* steps.row], times: values) }
        if rows > 3 { unsafe s3.add(a[3 &* steps.row], times: values) }
        if rows > 4 { unsafe s4.add(a[4 &* steps.row], times: values) }
        if rows > 5 { unsafe s5.add(a[5 &* steps.row], times: values) }
        unsafe a += steps.column
        unsafe b += panel
        left &-= 1
    } while left > 0
    unsafe s0.write(to: c, adding: adding)
    if rows > 1 { unsafe s1.write(to: c + stride, adding: adding) }
    if rows > 2 { unsafe s2.write(to: c + 2 &* stride, adding: adding) }
    if rows > 3 { unsafe s3.write(to: c + 3 &* stride, adding: adding) }
    if rows > 4 { unsafe s4.write(to: c + 4 &* stride, adding: adding) }
    if rows > 5 { unsafe s5.write(to: c + 5 &* stride, adding: adding) }
}

/// Computes `rows` x `columns` elements of C, tile by tile. If the last tile is incomplete, it is computed in the
/// buffer `edge`.
@inline(__always) private func tiles(
    rows: Int, _ a: UnsafePointer<Float>, _ steps: (row: Int, column: Int), _ packed: UnsafePointer<Float>, depth: Int,
    into c: UnsafeMutablePointer<Float>, stride: Int, columns: Int, adding: Bool, edge: UnsafeMutablePointer<Float>
) {
    var j = 0
    while j &+ panel <= columns {
        unsafe tile(
            rows: rows, a, steps, packed + j &* depth, depth: depth, into: c + j, stride: stride, adding: adding)
        j &+= panel
    }
    if j == columns { return }
    unsafe tile(rows: rows, a, steps, packed + j &* depth, depth: depth, into: edge, stride: panel, adding: false)
    for i in 0..<rows {
        let from = unsafe edge + i &* panel
        let to = unsafe c + (i &* stride &+ j)
        for q in 0..<columns &- j { unsafe to[q] = adding ? to[q] + from[q] : from[q] }
    }
}

/// Copies `depth` rows and `columns` columns of B into panels, one after the other. Zeros fill the last panel.
@inline(never) private func pack(
    _ b: UnsafePointer<Float>, _ steps: (row: Int, column: Int), depth: Int, columns: Int,
    into packed: UnsafeMutablePointer<Float>
) {
    let whole = columns / panel &* panel
    if steps.column == 1 {
        for p in 0..<depth {
            var from = unsafe b + p &* steps.row
            var to = unsafe packed + p &* panel
            for _ in 0..<whole / panel {
                unsafe put(register(from), to)
                unsafe put(register(from + lanes), to + lanes)
                unsafe from = unsafe from + panel
                unsafe to = unsafe to + depth &* panel
            }
        }
    }
    var j = steps.column == 1 ? whole : 0
    while j < columns {
        let from = unsafe b + j &* steps.column
        let to = unsafe packed + j &* depth
        var p = 0
        while j < whole && steps.row == 1 && p &+ 4 <= depth {
            for q in 0..<panel / 4 {
                unsafe relaxed_transpose4(
                    from + (4 &* q &* steps.column &+ p), steps.column, to + (p &* panel &+ 4 &* q), panel)
            }
            p &+= 4
        }
        while p < depth {
            let row = unsafe to + p &* panel
            unsafe put(Lanes(), row)
            unsafe put(Lanes(), row + lanes)
            for q in 0..<lesser(panel, columns &- j) { unsafe row[q] = from[p &* steps.row &+ q &* steps.column] }
            p &+= 1
        }
        j &+= panel
    }
}

/// C = A B, or C += A B with `adding`. `aSteps` and `bSteps` are the strides of A and B, between rows and between
/// columns.
///
/// Works on blocks of B with at most `block.depth` rows and `block.columns` columns. `block.columns` must be a multiple
/// of 32. `scratch` must have room for `block.depth` x (`block.columns` + 16) + 192 floats. All extents must be at
/// least 1.
@_documentation(visibility: internal)
public func wideProduct(
    _ a: UnsafePointer<Float>, _ aSteps: (row: Int, column: Int), _ b: UnsafePointer<Float>,
    _ bSteps: (row: Int, column: Int), into c: UnsafeMutablePointer<Float>, m: Int, n: Int, k: Int, adding: Bool,
    block: (depth: Int, columns: Int), scratch: UnsafeMutablePointer<Float>
) {
    let sliver = unsafe scratch + 6 &* 32
    let packed = unsafe scratch + (6 &* 32 &+ 16 &* block.depth)
    var p = 0
    while p < k {
        let depth = lesser(block.depth, k &- p)
        let adding = adding || p > 0
        var j = 0
        while j < n {
            let columns = lesser(block.columns, n &- j)
            unsafe pack(
                b + (p &* bSteps.row &+ j &* bSteps.column), bSteps, depth: depth, columns: columns, into: packed)
            var i = 0
            @inline(__always) func advance(by rows: Int) {
                var part = unsafe a + (i &* aSteps.row &+ p &* aSteps.column)
                var steps = aSteps
                // Copy this part of A into a contiguous buffer. Its columns are far apart in memory, and would evict
                // each other from the first-level cache.
                if steps.row == 1 && depth > 32 {
                    for q in 0..<depth {
                        unsafe UnsafeMutableRawPointer(sliver + q &* rows).copyMemory(
                            from: part + q &* steps.column, byteCount: 4 &* rows)
                    }
                    unsafe part = unsafe UnsafePointer(sliver)
                    steps = (1, rows)
                }
                unsafe tiles(
                    rows: rows, part, steps, packed, depth: depth,
                    into: c + (i &* n &+ j), stride: n, columns: columns, adding: adding, edge: scratch)
                i &+= rows
            }
            // Split the last 8 rows as 4 + 4, not 6 + 2: a tile of 2 rows has too few independent sums to keep the
            // processor busy.
            while i &+ 6 <= m && i &+ 8 != m { advance(by: 6) }
            while i &+ 4 <= m { advance(by: 4) }
            if i &+ 2 <= m { advance(by: 2) }
            if i < m { advance(by: 1) }
            j &+= columns
        }
        p &+= depth
    }
}
