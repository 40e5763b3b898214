// Writes records as JSON to standard output or to a file.

import FoundationEssentials
internal import Glibc
internal import Platform

/// Writes values as JSON with sorted keys, line breaks and indentation. Slashes are not escaped, and infinity and NaN
/// become null.
public enum JSONOutput {
    /// Writes `value` and a newline to `path`; `-` is standard output. An existing file is only replaced when the new
    /// one is complete.
    ///
    /// Throws `InputError` like `check`, and `FileWriteError` if writing fails.
    package static func write(_ value: some Encodable, to path: String, option: String = "\(Setting.json)") throws {
        try AtomicFile.write(text(of: value), to: path, option: option)
    }

    /// The JSON text of `value`, with a newline at its end.
    public static func text(of value: some Encodable) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: nonFinite, negativeInfinity: nonFinite, nan: nonFinite)
        let text = String(decoding: try encoder.encode(value), as: UTF8.self)
        // Replacing takes longer than encoding, because it goes character by character. Most texts need none.
        let hasNonFinite = unsafe strstr(text, nonFinite) != nil
        return (hasNonFinite ? text.replacing("\"\(nonFinite)\"", with: "null") : text) + "\n"
    }

    /// A placeholder for NaN and infinity, which `text` replaces by null. The encoder can write such values only as
    /// strings. The placeholder has private-use characters, so it does not occur in other texts.
    private static let nonFinite = "\u{F8FE}\u{F8FF}\u{F8FE}"
}
