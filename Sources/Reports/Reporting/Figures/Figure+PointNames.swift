// Keeps the labels of a figure's points from overlapping.

internal import Glibc

extension Figure {
    /// The figure without the point labels that do not fit into a plot of this size.
    func withRoomForNames(plot: (width: Double, height: Double)) -> Figure {
        guard case .curves(var curves, let marks) = content, curves.contains(where: { !$0.pointNames.isEmpty })
        else { return self }
        Self.dropCrowdedNames(of: &curves, plot: plot)
        var figure = self
        figure.content = .curves(curves, marks: marks)
        return figure
    }

    /// Removes each point label that would leave the plot, or cover an earlier label, another point or a line. The plot
    /// has logarithmic axes, and its size is in pixels.
    static func dropCrowdedNames(of curves: inout [Curve], plot: (width: Double, height: Double) = (440, 300)) {
        // The size of one character, as fractions of the plot's width and height.
        let letterWidth = 7.5 / plot.width
        let lineHeight = 12 / plot.height
        let points = curves.filter { !$0.isDashed }.flatMap(\.points)
        func span(_ values: [Double]) -> Double { max(1, log((values.max() ?? 1) / (values.min() ?? 1))) }
        // The lengths of the axes in logarithms. They are estimated as somewhat more than the span of the points.
        let xRange = 1.2 * span(points.map(\.x))
        let yRange = 1.4 * span(points.map(\.y))
        // Positions are fractions of the plot's size, too.
        func place(_ point: Point) -> (x: Double, y: Double) { (log(point.x) / xRange, log(point.y) / yRange) }
        var occupied = points.map(place).map { (x: $0.x - letterWidth / 2..<$0.x + letterWidth / 2, y: $0.y) }
        let segments = curves.filter { !$0.isMinor }.flatMap { zip($0.points, $0.points.dropFirst()) }
        let samplesOfLines = segments.flatMap { first, second in
            let (a, b) = (place(first), place(second))
            return stride(from: 0, to: 1, by: 0.02).map { (x: a.x + $0 * (b.x - a.x), y: a.y + $0 * (b.y - a.y)) }
        }
        let startOfLeftLabels = Curve.startOfLeftLabels(of: curves)
        // The axis reaches at least as far as the curves, and a little beyond the outermost points.
        let ends = curves.flatMap(\.points).map { place($0).x }
        let room = (ends.min() ?? 0) - letterWidth...(ends.max() ?? 0) + letterWidth
        for curve in curves.indices {
            for (index, name) in curves[curve].pointNames.enumerated() where !name.isEmpty {
                let point = curves[curve].points[index]
                let (x, y) = place(point)
                let length = letterWidth * Double(name.count)
                // Curves fall, so a label has room above the point at its right, or below the point at its left.
                let isAtRight = point.x < startOfLeftLabels
                let start = isAtRight ? x + letterWidth : x - letterWidth - length
                let middle = isAtRight ? y + lineHeight / 2 : y - lineHeight / 2
                let box = (x: start..<start + length, y: middle)
                let isCrossed = samplesOfLines.contains { box.x.contains($0.x) && abs($0.y - box.y) < 0.4 * lineHeight }
                let isOutside = !room.contains(start) || !room.contains(start + length)
                let coversOther = occupied.contains { $0.x.overlaps(box.x) && abs($0.y - box.y) < 0.8 * lineHeight }
                if isOutside || isCrossed || coversOther {
                    curves[curve].pointNames[index] = ""
                } else {
                    occupied.append(box)
                }
            }
        }
    }
}
