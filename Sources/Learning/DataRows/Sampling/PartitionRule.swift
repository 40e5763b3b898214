// Parses all forms of `--partition`.

public import Platform

/// A `Partitioning`, and whether it may give the workers very different numbers of rows.
public struct PartitionRule: Sendable, Equatable, CustomStringConvertible {
    package let base: Partitioning
    /// Whether the partitions may differ in size. If true, `dirichlet` keeps the sizes that it has drawn, and `column`
    /// gives each value its own worker.
    package let hasUnequalSizes: Bool

    /// `hasUnequalSizes` applies only to `dirichlet` and `column`.
    public init(_ base: Partitioning, hasUnequalSizes: Bool = false) {
        self.base = base
        switch base {
        case .dirichlet, .column: self.hasUnequalSizes = hasUnequalSizes
        case .iid, .consecutive, .sorted: self.hasUnequalSizes = false
        }
    }

    /// Parses a rule. Besides the forms of `Partitioning`, it accepts `by:COLUMN`, `dirichlet:ALPHA,sizes=equal` and
    /// `dirichlet:ALPHA,sizes=unequal`.
    public init(parsing text: String) throws(InputError) {
        if text.hasPrefix("by:") && text.count > 3 {
            self.init(.column(String(text.dropFirst(3))), hasUnequalSizes: true)
        } else if text.hasPrefix("dirichlet:"), let comma = text.firstIndex(of: ",") {
            let setting = text[comma...].dropFirst()
            guard setting == "sizes=equal" || setting == "sizes=unequal" else {
                throw InputError(
                    at: .partition, found: "the setting \"\(setting)\"", expected: "sizes=equal or sizes=unequal")
            }
            self.init(try Partitioning(parsing: String(text[..<comma])), hasUnequalSizes: setting == "sizes=unequal")
        } else {
            self.init(try Partitioning(parsing: text, at: "\(Setting.partition)", forms: Self.forms))
        }
    }

    private static let forms = "iid, consecutive, sorted, dirichlet:ALPHA[,sizes=unequal], column:NAME or by:COLUMN"

    /// The column of `by:COLUMN`; nil for all other forms.
    package var groupColumn: String? { if hasUnequalSizes, case .column(let name) = base { name } else { nil } }

    public var description: String {
        groupColumn.map { "by:\($0)" } ?? base.description + (hasUnequalSizes ? ",sizes=unequal" : "")
    }
}
