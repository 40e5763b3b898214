// Finds the row with the largest curvature, which is the first to make a large step overshoot.

internal import Losses
internal import Platform

/// The largest curvature of one row's squared loss, norm(x)^2. It is cached, because it takes a pass over the rows.
final class SteepestRow: Sendable {
    private let cached = Locked<Double?>(nil)

    /// Returns a function that computes the curvature; nil unless the loss is squared. Other losses have bounded
    /// gradients, so an overshoot does not enlarge the next step.
    func of(_ rows: LinearRows) -> (@Sendable () throws(InputError) -> Double)? {
        guard rows.loss == .squared else { return nil }
        return { [self] () throws(InputError) in
            if let value = cached.withLock({ $0 }) { return value }
            let blockMaxima = Blocks.map(of: rows.count, length: Blocks.usualLength / 8) { block in
                Result { () throws(InputError) in
                    let reader = try RowReader(rows)
                    defer { withExtendedLifetime(reader) {} }
                    return block.reduce(0) { max($0, reader.load($1).normSquared) }
                }
            }
            var largest = 0.0
            for maximum in blockMaxima { largest = max(largest, try maximum.get()) }
            cached.withLock { $0 = largest }
            return largest
        }
    }
}
