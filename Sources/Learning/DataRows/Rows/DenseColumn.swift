// Describes a column of a dense data set.

/// The name of a column, and the kind of its numbers. The kind decides how `Standardisation` scales the column.
package struct DenseColumn: Codable, Sendable, Equatable {
    package enum Kind: Codable, Sendable, Equatable {
        /// A measurement.
        case numeric
        /// 1 in rows where the text column `column` has the value `category`, and 0 in all others.
        case indicator(column: String, category: String)
        /// The brightness of a pixel, from 0. All such columns of a data set share one scale.
        case pixel
    }

    /// The name in the file, `COLUMN=CATEGORY` for an indicator, or the number of the column from 1 if it has no name.
    package let name: String
    package let kind: Kind
    /// Whether the day comes first in dates such as `1/2/2024`; nil if the column has no such dates.
    package private(set) var isDayFirst: Bool?
    /// True if the numbers stand for dates or times; otherwise nil.
    package private(set) var hasDates: Bool?
    /// The first of the 100 years for which years of two digits stand; nil for 1969.
    package private(set) var firstYear: Int?
    /// True if the category is a whole number such as `1005`, which also matches `1005.0`. If a saved model lacks this
    /// key, the two spellings are different categories.
    package private(set) var joinsWholeNumbers: Bool?

    package init(name: String, hasDates: Bool, isDayFirst: Bool?, firstYear: Int?) {
        self.init(name: name)
        self.hasDates = hasDates ? true : nil
        self.isDayFirst = isDayFirst
        self.firstYear = firstYear
    }

    package init(name: String, kind: Kind = .numeric) {
        self.name = name
        self.kind = kind
    }

    /// The indicator of a category of a text column.
    package init(column: String, category: String) {
        self.init(name: "\(column)=\(category)", kind: .indicator(column: column, category: category))
    }

    package init(column: String, category: String, joinsWholeNumbers: Bool) {
        self.init(column: column, category: category)
        self.joinsWholeNumbers = joinsWholeNumbers ? true : nil
    }

    /// `count` columns of one kind without names.
    package static func numbered(_ count: Int, kind: Kind) -> [DenseColumn] {
        (0..<count).map { DenseColumn(name: "\($0 + 1)", kind: kind) }
    }
}
