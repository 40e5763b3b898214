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
            var largest = 0.0
            try rows.forEachRow { largest = max(largest, $1.normSquared) }
            known.withLock { $0 = largest }
            return largest
        }
    }
}
