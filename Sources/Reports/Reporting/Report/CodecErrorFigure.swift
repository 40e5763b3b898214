// Makes the figure of the codecs' errors against their bits per value.

internal import Glibc
internal import Platform

extension ReportFigures {
    /// The error of each codec in records of `bench codecs`: for all tensors, or for the largest vector.
    var codecError: Figure {
        let benchmarks = zip(records, StoredRecord.shortNames(of: records))
            .map { (families: $0.codecFamilies, file: $1) }.filter { !$0.families.isEmpty }
        var curves: [Figure.Curve] = []
        for (families, file) in benchmarks {
            for (name, codecs) in families {
                var curve = Figure.Curve(
                    name + (benchmarks.count > 1 ? " (\(file))" : ""), codecs.map(\.point),
                    color: Figure.Curve.color(ofSeries: curves.count))
                curve.hasMarkers = true
                curve.pointNames = codecs.count > 1 ? codecs.map(\.name) : []
                curves.append(curve)
            }
        }
        let points = curves.flatMap(\.points)
        /// Whether sending zeros would be better, or another codec has 2% less error with at most 2% more bits.
        func isBeaten(_ point: Figure.Point) -> Bool {
            point.y > 1 || points.contains { $0.x <= 1.02 * point.x && $0.y < 0.98 * point.y }
        }
        for index in curves.indices where curves.count > Figure.Curve.mostInKey {
            curves[index].isMinor = curves[index].points.allSatisfy(isBeaten)
        }
        if let limit = Self.leastErrorCurve(around: points) { curves.append(limit) }
        Figure.dropCrowdedNames(of: &curves)
        return Figure(
            "codec-error", title: "Error against bits per value",
            caption:
                "One line for each family of codecs, with the settings of its points where they have room; errors below 1e-14 are left out. Dashed: the least error "
                + "that any codec can have on independent normal numbers.",
            x: .init("bits per value", .logarithmic), y: .init("|Q(y) - y|^2 / |y|^2", .logarithmic), .curves(curves))
    }

    /// The limit 2^(-2 bits), drawn a little past `points` on both sides. It ends early where it would fall below a
    /// hundredth of their lowest error. Nil without points.
    private static func leastErrorCurve(around points: [Figure.Point]) -> Figure.Curve? {
        let bits = points.map(\.x)
        guard let least = bits.min(), let most = bits.max(), let lowest = points.map(\.y).min() else { return nil }
        let bitsAtHundredth = -log2(lowest / 100) / 2
        let leftEnd = least / 1.25
        let rightEnd = min(most * 1.25, max(2 * leftEnd, bitsAtHundredth))
        let drawnBits = (0...48).map { leftEnd * pow(rightEnd / leftEnd, Double($0) / 48) }
        let limit = drawnBits.map { Figure.Point($0, exp2(-2 * $0)) }
        return Figure.Curve("limit 2^(-2 bits)", limit, color: Figure.Curve.grey, isDashed: true)
    }
}

extension StoredRecord {
    /// The points of each family by increasing bits. A family is a codec, or a composition of two, with any settings.
    fileprivate var codecFamilies: [(name: String, points: [(name: String, point: Figure.Point)])] {
        let rows = (content.rows ?? []).filter { $0.codec != nil }
        let largest = rows.map(\.bytes).max()
        var families: [(name: String, points: [(name: String, point: Figure.Point)])] = []
        for row in content.totals ?? rows.filter({ $0.bytes == largest }) {
            // Leave out errors below the rounding error of float32. They would stretch the axis and squeeze all other
            // points.
            guard let codec = row.codec, let encoded = row.encodedBytes, let error = row.relativeSquaredError,
                error > 1e-14
            else { continue }
            // `bytes` is the size as float32.
            let point = Figure.Point(32 * encoded / row.bytes, error)
            guard (1e-12...1e12).contains(point.x) else { continue }
            let tree = SettingTree(parsing: row.givenCodec ?? codec, SettingSyntax(plus: .joinsParts))
            let name = ([tree] + tree.joined).map(\.name).joined(separator: "+")
            let settings = ([tree] + tree.joined).flatMap(\.entries).map(\.description).joined(separator: ",")
            if let index = families.firstIndex(where: { $0.name == name }) {
                families[index].points.append((settings, point))
            } else {
                families.append((name, [(settings, point)]))
            }
        }
        // Among points with equal bits, the larger error comes first.
        func order(_ point: Figure.Point) -> (Double, Double) { (point.x, -point.y) }
        return families.map { family in (family.name, family.points.sorted { order($0.point) < order($1.point) }) }
    }
}
