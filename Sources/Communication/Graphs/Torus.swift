package import Platform

/// N = rows x columns ranks, row by row. Each has one neighbour above, below, left and right, mod rows and mod columns.
///
/// With two rows or two columns, both neighbours in that direction are the same rank, which counts once, as on the ring
/// of two.
package struct Torus: Graph {
    package static let facts = GraphFacts(
        name: "torus", summary: "a grid that wraps around, with four neighbours per rank", source: "Lian et al. 2017",
        settings: [SettingFacts("rows", default: nil, "rows of the grid. Default: as square as N allows")])

    package let workers: Int
    let rows: Int
    package var columns: Int { workers / rows }

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        // The largest divisor of N that does not exceed its square root.
        let squarest = (1...max(1, Int(Double(workers).squareRoot()))).last { workers.isMultiple(of: $0) } ?? 1
        let given = try settings.integer("rows", default: squarest, in: 1...max(1, workers))
        guard workers.isMultiple(of: given), given > 1, workers / given > 1 else {
            throw InputError(
                at: settings.place, found: "torus for \(workers) workers in \(given) rows",
                expected: "N = rows * columns, both at least 2 (for one row, use ring)")
        }
        self.workers = workers
        rows = given
    }

    package var isVertexTransitive: Bool { true }

    package func targets(of rank: Int, round: Int) -> [Int] {
        let (row, column) = rank.quotientAndRemainder(dividingBy: columns)
        func at(_ row: Int, _ column: Int) -> Int { (row + rows) % rows * columns + (column + columns) % columns }
        // With two columns or two rows, the prefix drops the repeated neighbour.
        return Array([at(row, column + 1), at(row, column - 1)].prefix(columns - 1))
            + [at(row + 1, column), at(row - 1, column)].prefix(rows - 1)
    }
}
