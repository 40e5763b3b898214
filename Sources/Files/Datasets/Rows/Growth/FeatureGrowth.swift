// Makes room for the features that a later file adds to a model.

/// New features between those of a model. Each column of a table has consecutive features, and its new categories
/// follow its old ones.
package struct FeatureGrowth: Sendable {
    /// The old features of each column, and how many it gains.
    private let columns: [(old: Range<Int>, added: Int)]
    /// The number of features afterwards.
    package let count: Int

    /// Takes each column's number of features, before and after. Nil if none grows, one shrinks, or the columns differ.
    package init?(from old: [Int], to new: [Int]) {
        guard old != new, old.count == new.count, zip(old, new).allSatisfy(<=) else { return nil }
        var first = 0
        columns = zip(old, new).map { before, after in
            defer { first += before }
            return (first..<first + before, after - before)
        }
        count = new.reduce(0, +)
    }

    private var oldCount: Int { columns.last?.old.upperBound ?? 0 }

    /// The new features.
    package var added: [Int] {
        let flags = spread([Bool](repeating: false, count: oldCount), filling: true)
        return flags.indices.filter { flags[$0] }
    }

    /// The new numbers of old `features`, which must be in ascending order.
    package func places(of features: [UInt32]) -> [UInt32] {
        var column = 0
        var shift = 0
        return features.map { feature in
            while column < columns.count && feature >= columns[column].old.upperBound {
                shift += columns[column].added
                column += 1
            }
            return feature + UInt32(shift)
        }
    }

    /// Inserts `filler` for the new features. `values` begins with `tables` tables, each of which has `width`
    /// consecutive values for each feature. The values after them stay as they are.
    package func spread<Value>(_ values: [Value], tables: Int = 1, width: Int = 1, filling filler: Value) -> [Value] {
        var spread: [Value] = []
        spread.reserveCapacity(values.count + (count - oldCount) * tables * width)
        for table in 0..<tables {
            let start = table * oldCount * width
            for (old, added) in columns {
                spread += values[start + old.lowerBound * width..<start + old.upperBound * width]
                spread += repeatElement(filler, count: added * width)
            }
        }
        spread += values[(tables * oldCount * width)...]
        return spread
    }
}
