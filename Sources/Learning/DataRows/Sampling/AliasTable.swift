// Draws rows with given probabilities. The table does not change, so any thread may draw from it.

internal import Kernels
package import Platform

/// A distribution over 0 ..< count from which a draw takes constant time: Walker's alias method.
///
/// Each number has a cell, which stores a probability and a second number, the alias. A draw picks a cell uniformly. It
/// returns the cell's own number with the stored probability, and otherwise the alias.
package final class AliasTable: Sendable {
    private struct Cell: BitwiseCopyable {
        /// The probability of keeping the cell's own number.
        var keeps: Double
        var alias: Int
    }

    private let cells: PageBuffer<Cell>

    /// A table whose probabilities are proportional to `sizes`. They must be finite and at least 0, and at least one
    /// must be above 0.
    package init(proportionalTo sizes: [Double]) throws(InputError) {
        let buffer = try PageBuffer<Cell>(count: sizes.count)
        let cells = unsafe buffer.pointer
        let mean = sizes.reduce(0, +) / Double(sizes.count)
        precondition(mean > 0 && mean.isFinite, "sizes with the mean \(mean)")
        var weights = sizes.map { $0 / mean }
        var small = weights.indices.filter { weights[$0] < 1 }
        var large = weights.indices.filter { weights[$0] >= 1 }
        // Every cell starts with probability 1. That is right for cells that the loop below never reaches, because
        // their weight is 1 up to rounding.
        for i in weights.indices { unsafe cells[i] = Cell(keeps: 1, alias: i) }
        // Fill up the cell of a weight below 1 with what it lacks, taken from a weight of at least 1.
        while let donor = large.last, let cell = small.popLast() {
            unsafe cells[cell] = Cell(keeps: weights[cell], alias: donor)
            weights[donor] -= 1 - weights[cell]
            if weights[donor] < 1 { small.append(large.removeLast()) }
        }
        self.cells = buffer
    }

    func draw(_ stream: inout RandomStream) -> Int {
        let place = Int(stream.next(upperBound: UInt64(cells.count)))
        let cell = unsafe cells.pointer[place]
        return stream.nextUnitDouble() < cell.keeps ? place : cell.alias
    }

    /// The probability with which each number is drawn.
    package var probabilities: [Double] {
        var probabilities = [Double](repeating: 0, count: cells.count)
        for place in probabilities.indices {
            let cell = unsafe cells.pointer[place]
            probabilities[place] += cell.keeps / Double(cells.count)
            probabilities[cell.alias] += (1 - cell.keeps) / Double(cells.count)
        }
        return probabilities
    }
}
