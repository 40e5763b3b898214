// Makes the figure of the codecs' errors against their bits per value.

internal import Glibc
internal import Platform

extension ReportFigures {
    /// The error of each codec in records of `bench codecs`: for all tensors, or for the largest vector.
    var codecError: Figure {
        let benchmarks = zip(records, StoredRecord.shortNames(of: records)).map { ($0.codecFamilies, $1) }
            .filter { !$0.0.isEmpty }
        var curves: [Figure.Curve] = []
        for (families, file) in benchmarks {
            for (name, named) in families {
                var curve = Figure.Curve(
                    name + (benchmarks.count > 1 ? " (\(file))" : ""), named.map(\.point),
                    color: Figure.Curve.color(ofSeries: curves.count))
                curve.hasMarkers = true
                curve.pointNames = named.count > 1 ? named.map(\.name) : []
                curves.append(curve)
            }
        }
        // A family matters if no other codec has both fewer bits and a smaller error than one of its points.
        let points = curves.flatMap(\.points)
        for index in curves.indices where curves.count > Figure.Curve.mostInKey {
            curves[index].isMinor = curves[index].points.allSatisfy { point in
                points.contains { $0.x <= 1.02 * point.x && $0.y < 0.98 * point.y } || point.y > 1
            }
        }
        let bits = curves.flatMap(\.points).map(\.x)
        let x = Figure.Axis("bits per value", .logarithmic)
        if let least = bits.min(), let most = bits.max(), let lowest = curves.flatMap(\.points).map(\.y).min() {
            // Draw the reference curve 2^(-2 bits) a little past the points on both sides. End it early if it would
            // fall far below the lowest error.
            let leftEnd = least / 1.25
            let rightEnd = min(most * 1.25, max(2 * leftEnd, -log2(lowest / 100) / 2))
            let limit = (0...48).map { leftEnd * pow(rightEnd / leftEnd, Double($0) / 48) }
            curves.append(
                Figure.Curve(
                    "limit 2^(-2 bits)", limit.map { Figure.Point($0, exp2(-2 * $0)) }, color: Figure.Curve.grey,
                    isDashed: true))
        }
        Figure.dropCrowdedNames(of: &curves)
        return Figure(
            "codec-error", title: "Error against bits per value",
            caption:
                "One line for each family of codecs, with the settings of its points where they have room; errors below 1e-14 are left out. Dashed: the least error "
                + "that any codec can have on independent normal numbers.",
            x: x, y: .init("|Q(y) - y|^2 / |y|^2", .logarithmic), .curves(curves))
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
        return families.map { ($0.name, $0.points.sorted { ($0.point.x, $1.point.y) < ($1.point.x, $0.point.y) }) }
    }
}
