// Parses durations as people write them, such as `50us`.

/// A duration such as `50us`, `2ms`, `1.5s` or `3min`. A plain number such as `1.5` means seconds.
package enum TimeText {
    /// The accepted forms, for help and errors.
    package static let forms = "a time such as 50us, 2ms or 1.5s, or a number of seconds"

    /// The units, with seconds = number * multiplier / divisor. The first matching suffix wins, so `ms` must come
    /// before `s`. Microseconds are spelt both with the micro sign and with the Greek letter mu.
    private static let units: [(name: String, multiplier: Double, divisor: Double)] = [
        ("ns", 1, 1e9), ("us", 1, 1e6), ("µs", 1, 1e6), ("μs", 1, 1e6), ("ms", 1, 1e3), ("s", 1, 1), ("min", 60, 1),
        ("h", 3600, 1), ("", 1, 1),
    ]

    /// The number of seconds in `text`, finite and not negative.
    ///
    /// Throws `InputError` for anything else; `place` is the name of the option.
    package static func seconds(parsing text: String, at place: String) throws(InputError) -> Double {
        for unit in units where text.hasSuffix(unit.name) {
            var number = text.dropLast(unit.name.count)
            while number.last == " " { number.removeLast() }
            // Checks the characters first: `Double` also accepts "nan", "inf" and hexadecimal digits.
            guard number.allSatisfy({ "0123456789+-.eE".contains($0) }), let value = Double(String(number)) else {
                break
            }
            let seconds = value * unit.multiplier / unit.divisor
            guard seconds >= 0, seconds.isFinite else { break }
            return seconds
        }
        throw InputError(at: place, found: "\"\(text)\"", expected: forms)
    }
}
