// Shortens and renames the labels of a figure's curves for drawing.

package import Platform

extension Figure {
    private static let separator = ", "

    /// Returns the figure with shortened labels, and the text that was removed because all labels shared it.
    ///
    /// Reference curves keep their labels. The figure's CSV keeps the full labels, because it has no caption for the
    /// shared text.
    var withShortLabels: (figure: Figure, shared: String?) {
        let partsOfLabels = curves.filter { !$0.isDashed && $0.points.contains(where: isDrawn) }
            .map(\.label).distinct.map { $0.split(separator: Self.separator) }
        // Do not shorten if a curve was renamed, because the text that the other labels share may not apply to it.
        guard partsOfLabels.count > 1, !hasSeparatePanels, !curves.contains(where: \.isRenamed) else {
            return (self, nil)
        }
        var shared = partsOfLabels[0].filter { part in partsOfLabels.allSatisfy { $0.contains(part) } }
        // No label may become empty.
        if partsOfLabels.contains(where: { $0.allSatisfy(shared.contains) }) { shared = Array(shared.dropFirst()) }
        if shared.isEmpty { return (self, nil) }
        let short = withCurves { curve in
            let unshared = curve.label.split(separator: Self.separator).filter { !shared.contains($0) }
            if !unshared.isEmpty { curve.label = unshared.joined(separator: Self.separator) }
        }
        return (short, shared.joined(separator: Self.separator))
    }

    /// The figure with each curve's `sharedLabel` as its label, so that one legend serves all panels.
    package var withSharedLabels: Figure { withCurves { $0.label = $0.sharedLabel ?? $0.label } }

    /// The figure with its curves renamed to `names`, in the order of the legend. An empty name keeps a curve's label.
    ///
    /// Throws at `place` if there are more names than curves.
    package func renamed(_ names: [String], at place: String) throws(InputError) -> Figure {
        let labels = curves.filter { $0.points.contains(where: isDrawn) }.map(\.label).distinct
        guard names.count <= labels.count else {
            throw InputError(
                at: place, found: Quantity.plural(names.count, "name"),
                expected: "at most \(labels.count), one for each curve of \(name)")
        }
        return withCurves { curve in
            guard let index = labels.firstIndex(of: curve.label), index < names.count, !names[index].isEmpty else {
                return
            }
            curve.label = names[index]
            curve.isRenamed = true
        }
    }

    /// The figure with a short legend, for a file. Minor curves are grey and share one entry, and so do predictions.
    var withShortKey: Figure {
        var colors = (0...).lazy.map(Curve.color(ofSeries:)).makeIterator()
        // An entry is shared only if it stands for several curves.
        let mergesMinor = curves.count { $0.isMinor && !$0.isRenamed } > 1
        let mergesPredictions = curves.count(where: \.isPrediction) > 1
        let short = withCurves { curve in
            if curve.isPrediction && mergesPredictions && !curve.isRenamed { curve.label = "predicted" }
            guard mergesMinor, !curve.isDashed else { return }
            let isGrey = curve.isMinor && !curve.isRenamed
            curve.color = isGrey ? Curve.grey : colors.next() ?? 0
            guard isGrey else { return }
            curve.label = curve.minorGroup.label
            curve.dash = curve.minorGroup.dash
            curve.shade = 2  // the palest
            curve.pointNames = []
        }
        guard case .curves(let all, let marks) = short.content else { return short }
        // Grey curves come first, so that the others are drawn over them.
        var sorted = short
        sorted.content = .curves(
            all.filter { $0.label == $0.minorGroup.label } + all.filter { $0.label != $0.minorGroup.label },
            marks: marks)
        return sorted
    }

    private func withCurves(_ change: (inout Curve) -> Void) -> Figure {
        guard case .curves(var curves, let marks) = content else { return self }
        for index in curves.indices { change(&curves[index]) }
        var changed = self
        changed.content = .curves(curves, marks: marks)
        return changed
    }
}

extension Figure.Curve {
    /// With more curves, only the best are named.
    static let mostInKey = 8

    /// If there are many curves, marks those as minor that are not among the two lowest at any x.
    static func emphasisingLowest(_ curves: [Self]) -> [Self] {
        guard curves.count > mostInKey else { return curves }
        let lowest = curves.flatMap(\.points).grouped(by: \.x).flatMap { $0.sorted { $0.y < $1.y }.prefix(2) }
        return curves.map { curve in
            var curve = curve
            curve.isMinor = !curve.points.contains(where: lowest.contains)
            return curve
        }
    }
}
