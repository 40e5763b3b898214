// Cuts error bands at the frame of a figure.

import Glibc

extension Figure {
    /// The band around `points`, cut at the ends of the vertical axis.
    ///
    /// gnuplot moves a corner that is outside the frame onto the frame, which bends the band. So the band gets a corner
    /// wherever one of its edges crosses the frame.
    func band(around points: [Point]) -> [(x: Double, low: Double, high: Double)] {
        let corners = points.map { (x: $0.x, low: $0.low ?? $0.y, high: $0.high ?? $0.y) }
        var band = Array(corners.prefix(1))
        for (from, to) in zip(corners, corners.dropFirst()) {
            // Where the band's two edges reach the frame, as fractions of the way between these two corners.
            let shares = [y.least, y.most].compactMap(\.self).flatMap { limit in
                [y.share(of: limit, from: from.low, to: to.low), y.share(of: limit, from: from.high, to: to.high)]
            }
            for share in Set(shares.filter { $0 > 0 && $0 < 1 }).sorted() {
                let low = y.value(at: share, from: from.low, to: to.low)
                let high = y.value(at: share, from: from.high, to: to.high)
                band.append((x.value(at: share, from: from.x, to: to.x), low, high))
            }
            band.append(to)
        }
        func framed(_ value: Double) -> Double { min(max(value, y.least ?? -.infinity), y.most ?? .infinity) }
        return band.map { ($0.x, framed($0.low), framed($0.high)) }
    }
}

extension Figure.Axis {
    /// Where `value` is drawn between `start` and `end`, as a fraction of the distance between them.
    func share(of value: Double, from start: Double, to end: Double) -> Double {
        (position(value) - position(start)) / (position(end) - position(start))
    }

    /// The inverse of `share`.
    func value(at share: Double, from start: Double, to end: Double) -> Double {
        let place = position(start) + share * (position(end) - position(start))
        if scale == .linear { return place }
        return scale == .logarithmic ? exp(place) : expm1(place)
    }

    private func position(_ value: Double) -> Double {
        if scale == .linear { return value }
        return scale == .logarithmic ? log(value) : log1p(value)
    }
}
