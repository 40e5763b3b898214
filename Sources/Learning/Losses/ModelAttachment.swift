// Lets a model carry the notes of its file, although this module knows nothing about files.

/// What a model's file says besides the weights. `Objectives` stores a `ModelTrailer` here, whose type depends on the
/// file readers.
package struct ModelAttachment: Sendable, Equatable {
    /// The notes; nil if there are none.
    package let value: (any Equatable & Sendable)?

    package init(_ value: (any Equatable & Sendable)? = nil) { self.value = value }

    package static func == (a: Self, b: Self) -> Bool {
        guard let own = a.value else { return b.value == nil }
        return b.holds(own)
    }

    private func holds<Value: Equatable>(_ other: Value) -> Bool { value as? Value == other }
}
