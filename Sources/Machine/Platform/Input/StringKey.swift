// Defines the coding key for objects whose keys are known only at run time.

/// Any string as a coding key.
package struct StringKey: CodingKey {
    package let stringValue: String
    package var intValue: Int? { nil }

    package init(stringValue: String) { self.stringValue = stringValue }
    package init?(intValue: Int) { nil }
}
