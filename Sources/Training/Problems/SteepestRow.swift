// Finds the row along which a step overshoots first. Any thread may use it.

internal import Objectives
internal import Platform

/// The largest curvature of one row's squared loss, norm(x)^2. It takes a pass over the rows, so it is kept.
final class SteepestRow: Sendable {
    private let known = Locked<Double?>(nil)

    /// Nil for other losses. Their gradients are bounded, so a step that overshoots does not enlarge the next one.
    func of(_ rows: LinearRows) -> (@Sendable () throws(InputError) -> Double)? {
        guard rows.loss == .squared else { return nil }
        return { [self] () throws(InputError) in
            if let value = known.withLock({ $0 }) { return value }
            let blocks = Blocks.map(of: rows.count, length: Blocks.usualLength / 8) { block in
                Result { () throws(InputError) in
                    let reader = try RowReader(rows)
                    defer { withExtendedLifetime(reader) {} }
                    return block.reduce(0) { max($0, reader.load($1).normSquared) }
                }
            }
            var largest = 0.0
            for block in blocks { largest = max(largest, try block.get()) }
            known.withLock { $0 = largest }
            return largest
        }
    }
}
