// Fits the frame of a figure to its curves and its target.

import Glibc
internal import Platform
import Writers

extension Figure {
    /// The figure prepared for drawing. It gets a line at its target, and its vertical axis starts and ends at a label.
    var framed: Figure {
        guard case .curves(var curves, let marks) = content, panels.isEmpty else { return self }
        var figure = self
        // A single label shows no scale, so such an axis gets the default labels.
        if x.scale == .logarithmic && x.tics.count == 1 { figure.x = Axis(x.label, .logarithmic) }
        let xValues = curves.flatMap { $0.points.filter(isDrawn).map(\.x) + $0.reachedAt }
        if let target, let first = xValues.min(), let last = xValues.max() {
            let line = [Point(first, target), Point(last, target)]
            let dots = curves.contains { !$0.reachedAt.isEmpty } ? " (big dots: met)" : ""
            curves.append(
                Curve("target \(Quantity.shortest(target, digits: 5))" + dots, line, color: Curve.grey, isDashed: true))
            figure.content = .curves(curves, marks: marks)
            figure.y.least = y.least.map { min($0, target) }
            figure.y.most = y.most.map { max($0, target) }
        }
        var heights = curves.flatMap(drawnPoints).flatMap { [$0.low ?? $0.y, $0.y, $0.high ?? $0.y] }
        // Extend the vertical range a little below the target. Otherwise the horizontal axis could hide the target
        // line.
        if let target, y.scale == .linear, target != 0 {
            let top = figure.y.most ?? heights.max() ?? target
            heights.append(target - 0.01 * (top - target))
        }
        figure.y.cover(heights)
        return figure
    }

    func drawnPoints(of curve: Curve) -> [Point] {
        // A logarithmic axis cannot show an error range that reaches 0, so that range ends a decade below its point.
        curve.points.filter(isDrawn).map { point in
            guard y.scale == .logarithmic, let low = point.low, low <= 0 else { return point }
            return Point(point.x, point.y, low: point.y / 10, high: point.high)
        }
    }

    /// The size of the dot where a curve reaches the target. The dot grows for each `later` curve that has a dot at the
    /// same place, so that it stays visible under them.
    func dotSize(at place: Double, under later: ArraySlice<Curve>) -> Double {
        func isNear(_ other: Double) -> Bool { abs(other - place) <= 0.02 * place }
        let coveringDots = later.count { $0.reachedAt.contains(where: isNear) }
        return 0.8 + 0.4 * Double(min(4, coveringDots))
    }

    /// The size of a curve's markers. They are enlarged if a `later` curve, which is drawn on top, would hide one of
    /// them.
    func markerSize(of curve: Curve, under later: ArraySlice<Curve>) -> Double {
        // Without both ends of the axis, all heights are NaN, and no marker counts as hidden.
        let bottom = y.least ?? .nan
        let top = y.most ?? .nan
        func height(_ point: Point) -> Double { y.share(of: point.y, from: bottom, to: top) }
        let others = later.filter(\.hasMarkers).flatMap(\.points)
        let isHidden = curve.points.contains { point in
            others.contains { abs($0.x / point.x - 1) < 0.04 && abs(height($0) - height(point)) < 0.01 }
        }
        return isHidden ? 1.7 : 1
    }
}

extension Figure.Axis {
    /// Extends both ends of the axis to the next labels. An end that is not set yet starts from the minimum or maximum
    /// of `values`.
    fileprivate mutating func cover(_ values: [Double]) {
        // A single value would leave a logarithmic axis without labels.
        let isFlat = scale == .logarithmic && tics.isEmpty && values.allSatisfy { abs($0 / values[0] - 1) < 1e-4 }
        let values = isFlat ? values.flatMap { [$0 / 1.01, $0 * 1.01] } : values
        guard let low = least ?? values.min(), let high = most ?? values.max() else { return }
        // Leave a huge range, or one that is nearly a single value, to gnuplot.
        guard max(-low, high) < 1e100, high - low > max(1e-100, 1e-5 * abs(high)) else { return }
        if !tics.isEmpty {
            least = tics.last { $0 <= low } ?? low
            most = tics.first { $0 >= high } ?? high
        } else if scale == .linear {
            let gap = Self.step(to: high - low, intervals: 8)
            // 1e-9 keeps a rounding error from adding a whole interval.
            least = floor(low / gap + 1e-9) * gap
            most = ceil(high / gap - 1e-9) * gap
            step = gap
        } else if scale == .logarithmic, low > 1e-100 {
            let decadesPerLabel = ceil(log10(high / low) / 8)
            least = pow(10, floor(log10(low) / decadesPerLabel) * decadesPerLabel)
            most = pow(10, ceil(log10(high) / decadesPerLabel) * decadesPerLabel)
            step = pow(10, decadesPerLabel)
        } else if scale == .logarithmicFromZero {
            most = Self.halfDecade(above: high)
        }
        // Rounding must not push a point out of the frame.
        least = least.map { min($0, low) }
        most = most.map { max($0, high) }
    }

    /// A round distance between the labels of an axis from 0 to `end`. At most `intervals` labels follow that at 0.
    static func step(to end: Double, intervals: Int = 6) -> Double {
        TimelineAxis(from: 0, to: end, marks: intervals).marks.dropFirst().first ?? end
    }

    /// The smallest power of ten that is at least `value`.
    static func decade(above value: Double) -> Double { pow(10, ceil(log10(value))) }

    /// The first of 1, 3, 10, 30 and so on that is at least `value`.
    static func halfDecade(above value: Double) -> Double {
        max(1, min(decade(above: value), 3 * decade(above: value / 3)))
    }

    /// The first multiple of `step` that is at least `value`.
    static func end(above value: Double, step: Double) -> Double {
        step > 0 ? max(value, ceil(value / step) * step) : value
    }
}
