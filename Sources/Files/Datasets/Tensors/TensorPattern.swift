// Selects tensors by their names.

internal import Glibc
package import Platform

/// Patterns for names of tensors, separated by commas. As in the shell, they may have `*`, `?` and `[0-9]`.
package struct TensorPattern: Sendable {
    private let patterns: [String]

    package init(_ text: String) {
        patterns = text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
    }

    /// The names that match a pattern. Throws if a pattern matches none of the `names` in `file`.
    package func select(from names: [String], of file: String) throws(InputError) -> Set<String> {
        var selected: Set<String> = []
        for pattern in patterns {
            let matches = Self.matches(of: pattern, in: names)
            guard !matches.isEmpty else {
                let isPart = !pattern.isEmpty && !Self.matches(of: "*\(pattern)*", in: names).isEmpty
                throw InputError(
                    at: Setting("tensors"), found: "\"\(pattern)\"",
                    expected: "a name in \(file)" + (names.first.map { ", such as \"\($0)\"" } ?? "")
                        + (isPart ? "; did you mean \"*\(pattern)*\"?" : ", or a pattern with *"))
            }
            selected.formUnion(matches)
        }
        return selected
    }

    private static func matches(of pattern: String, in names: [String]) -> [String] {
        names.filter { unsafe $0 == pattern || fnmatch(pattern, $0, 0) == 0 }
    }
}
