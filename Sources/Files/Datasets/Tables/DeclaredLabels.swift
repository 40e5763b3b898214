// Holds what a program has declared about the labels that it passes.

internal import FoundationEssentials

/// The type that labels have in the program that passes them. A model keeps it, so that its predictions can come back
/// in that type. Only the Python package interprets `type` and `values`.
package struct DeclaredLabels: Codable, Sendable, Equatable {
    /// The name of the array in which a program passes this value as JSON, next to its arrays of rows and labels.
    static let key = "relaxed-labels"

    /// NumPy's name of the type.
    let type: String
    /// The distinct labels exactly as they were given; nil unless they are strings.
    let values: [String]?
    /// The classes that the labels of an array index; nil if the labels stand for themselves.
    package var classes: [String]?

    init?(json: Data) {
        guard let found = try? JSONDecoder().decode(Self.self, from: json) else { return nil }
        if let classes = found.classes, Set(classes).count < classes.count { return nil }
        self = found
    }
}
