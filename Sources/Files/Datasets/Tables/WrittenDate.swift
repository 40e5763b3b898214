// Parses dates and times of day, as ISO 8601 and spreadsheets write them.

/// A date or a time of day, such as `2024-02-29`, `2024-02-29T13:05:00+01:00`, `20240229T130500`, `29.02.2024`,
/// `29-Feb-24`, `February 29, 2024`, `2/29/24 1:05 PM` or `13:05`. A month such as `2024-02` stands for its first day.
///
/// It may also be a duration as pandas and Python write it: `3 days`, `-1 days +23:59:00` or `1 day, 2:03:04`.
package struct WrittenDate {
    /// Days since 1970 began, since midnight, or of the duration. A time without a zone counts as UTC.
    package private(set) var days = 0.0
    private(set) var hasDate = false
    private(set) var isDuration = false
    /// The year, if it is written with two digits. `days` then reads it as one of 1969 to 2068 (`YearWindow.usual`).
    private(set) var shortYear: Int?
    /// The text that is not parsed yet. Each `take` method consumes its start.
    private var rest: ArraySlice<UInt8>

    /// `isDayFirst` says how to read ambiguous dates such as `1/2/2024`.
    package init?(_ text: [UInt8], isDayFirst: Bool) {
        rest = text[...]
        if let wholeDays = takeWholeDays() {
            days = Double(wholeDays)
            isDuration = true
            if rest.isEmpty { return }
            guard take(" +") || take(", ") || take(" ") else { return nil }
        } else if !text.prefix(3).contains(UInt8(ascii: ":")) {
            // A time of day such as `13:05` would have an early colon, so this text must begin with a date.
            guard let date = takeDate(isDayFirst: isDayFirst) else { return nil }
            days = Double(date)
            hasDate = true
            if rest.isEmpty { return }
            guard take("T") || take(" ") else { return nil }
        }
        guard let seconds = takeTime(), let zoneSeconds = hasDate ? takeZone() : 0, rest.isEmpty else { return nil }
        days += (seconds - Double(zoneSeconds)) / 86_400
    }

    /// Whether a text stands for a missing date: `NaT` of pandas, or zeros such as `0000-00-00 00:00:00` of MySQL.
    static func isPlaceholder(_ text: [UInt8]) -> Bool {
        if text.count == 3 { return "nat".utf8.elementsEqual(text) { $0 == $1 | 0x20 } }  // In either case.
        guard text.count >= 8, text.allSatisfy({ "0-/.: TZ".utf8.contains($0) }) else { return false }
        let runsOfZeros = text.split { $0 != UInt8(ascii: "0") }.count
        return runsOfZeros >= 3
    }

    private mutating func take(_ mark: String) -> Bool {
        guard rest.starts(with: mark.utf8) else { return false }
        rest = rest.dropFirst(mark.utf8.count)
        return true
    }

    /// Takes a number whose count of digits is in the range, and whose value is at most `most`.
    private mutating func take(digits: ClosedRange<Int>, upTo most: Int = .max) -> Int? {
        let digitBytes = rest.prefix(digits.upperBound).prefix { $0 &- UInt8(ascii: "0") < 10 }
        let value = digitBytes.reduce(0) { 10 * $0 + Int($1 - UInt8(ascii: "0")) }
        guard digits.contains(digitBytes.count), value <= most else { return nil }
        rest = rest.dropFirst(digitBytes.count)
        return value
    }

    /// Takes the days with which a duration begins. Takes nothing if there are none.
    private mutating func takeWholeDays() -> Int? {
        let beforeAttempt = rest
        let sign = take("-") ? -1 : 1
        if let count = take(digits: 1...9), take(" days") || take(" day") { return sign * count }
        rest = beforeAttempt
        return nil
    }

    /// Takes a date in any form, and returns it as days since 1970.
    private mutating func takeDate(isDayFirst: Bool) -> Int? {
        let beforeAttempt = rest
        if let date = takeDateWithName() { return date }
        rest = beforeAttempt
        if let date = takeMonthAndYear(), rest.isEmpty { return date }
        rest = beforeAttempt
        return takeNumericDate(isDayFirst: isDayFirst)
    }

    /// Takes a date such as `2024-02-29`, `2/29/24` or `29.02.2024`. With points, the day comes before the month.
    private mutating func takeNumericDate(isDayFirst: Bool) -> Int? {
        let bytesAtStart = rest.count
        let year = take(digits: 4...4)
        // Eight digits count as a date only if a time follows. Otherwise they are a number.
        if let year, rest.dropFirst(4).first == UInt8(ascii: "T"), let monthAndDay = take(digits: 4...4) {
            return Self.daysSince1970(year, monthAndDay / 100, monthAndDay % 100)
        }
        guard let first = year ?? take(digits: 1...2), let mark = ["-", "/", "."].first(where: { take($0) }),
            let second = take(digits: 1...2), take(mark)
        else { return nil }
        if let year { return take(digits: 1...2).flatMap { Self.daysSince1970(year, second, $0) } }
        // Allow a two-digit year only as in `2/29/24` or `29.02.24`. Otherwise version numbers such as 1.2.10 would be
        // read as dates.
        let hasPaddedDayAndMonth = bytesAtStart - rest.count == "29.02.".utf8.count
        let mayBeShort = mark == "/" || (mark == "." && hasPaddedDayAndMonth)
        guard let written = take(digits: 4...4) ?? (mayBeShort ? take(digits: 2...2) : nil) else { return nil }
        let yearAtEnd = fullYear(written)
        let (day, month) = isDayFirst || mark == "." ? (first, second) : (second, first)
        return Self.daysSince1970(yearAtEnd, month, day)
    }

    private static let months = "january february march april may june july august september october november december"
        .split(separator: " ").map { Array($0.utf8) }

    /// Parses a date with an English month name. IDs such as `DEC-1-1001` and ranges such as `May 1-15` are rejected.
    private mutating func takeDateWithName() -> Int? {
        if let day = take(digits: 1...2) {
            let mark = ["-", " "].first { take($0) } ?? ""
            guard let month = takeMonth(), take(mark), let year = takeYear(mayBeShort: mark != "") else { return nil }
            return Self.daysSince1970(year, month, day)
        }
        guard let month = takeMonth(), take(" "), let day = take(digits: 1...2), take(", ") || take(" ") else {
            return nil
        }
        return takeYear(mayBeShort: false).flatMap { Self.daysSince1970($0, month, day) }
    }

    /// Parses a month such as `2024-02`, `2024/02`, `02/2024`, `Feb 2024` or `Feb-2024`. It rejects `Feb-24`, which
    /// could also be a day.
    private mutating func takeMonthAndYear() -> Int? {
        let beforeAttempt = rest
        if let year = takeYear(mayBeShort: false) {
            guard take("-") || take("/"), let month = take(digits: 2...2) else { return nil }
            return Self.daysSince1970(year, month, 1)
        }
        rest = beforeAttempt
        let number = take(digits: 1...2)
        guard let month = number ?? takeMonth() else { return nil }
        let hasSeparator = number == nil ? (take(" ") || take("-")) : take("/")
        guard hasSeparator else { return nil }
        return takeYear(mayBeShort: false).flatMap { Self.daysSince1970($0, month, 1) }
    }

    private mutating func takeMonth() -> Int? {
        let lowercaseBit: UInt8 = 0x20
        let name: [UInt8] = rest.prefix { ($0 | lowercaseBit) &- UInt8(ascii: "a") < 26 }.map { $0 | lowercaseBit }
        let isShort = name.count == 3 || name.elementsEqual("sept".utf8)
        rest = rest.dropFirst(name.count)
        if isShort { _ = take(".") }
        return Self.months.firstIndex { isShort ? $0.starts(with: name) : $0 == name }.map { $0 + 1 }
    }

    private mutating func takeYear(mayBeShort: Bool) -> Int? {
        if let year = take(digits: 4...4) { return (1500...2200).contains(year) ? year : nil }
        guard mayBeShort, let written = take(digits: 2...2) else { return nil }
        return fullYear(written)
    }

    /// Adds the century to a year of two digits, and records such a year in `shortYear`.
    private mutating func fullYear(_ written: Int) -> Int {
        if written >= 100 { return written }
        shortYear = written
        return YearWindow.usual.full(written)
    }

    /// The days from 1970-01-01 to a date; nil if the date does not exist.
    private static func daysSince1970(_ year: Int, _ month: Int, _ day: Int) -> Int? {
        // The days from 1970 to the first of a month. Years count from March, so that the leap day comes last.
        func start(_ month: Int) -> Int {
            let (y, m) = month > 2 ? (year, month - 3) : (year - 1, month + 9)
            let leapDays = y / 4 - y / 100 + y / 400
            // (153 m + 2) / 5 is the number of days in the first m months, and 1970-01-01 is day 719,468.
            return 365 * y + leapDays + (153 * m + 2) / 5 - 719_468
        }
        guard year > 0, (1...12).contains(month), day >= 1, start(month) + day <= start(month + 1) else { return nil }
        return start(month) + day - 1
    }

    /// Takes the seconds of a time. Returns 0 if the time has none, and nil if no valid number follows the colon.
    private mutating func takeSecond(isCompact: Bool) -> Int? {
        if isCompact { return take(digits: 2...2, upTo: 60) ?? 0 }
        return take(":") ? take(digits: 2...2, upTo: 60) : 0
    }

    /// Takes a time such as `13:05`, `1:05:00.5 PM` or the compact `130500`. Returns the seconds since midnight.
    private mutating func takeTime() -> Double? {
        let isCompact = rest.prefix(4).count { $0 &- UInt8(ascii: "0") < 10 } == 4
        guard var hour = take(digits: 1...2, upTo: 24), isCompact || take(":"),
            let minute = take(digits: 2...2, upTo: 59),
            let second = takeSecond(isCompact: isCompact)
        else { return nil }
        var fraction = 0.0
        var unit = 0.1
        if take(".") {
            while let digit = take(digits: 1...1) {
                fraction += unit * Double(digit)
                unit /= 10
            }
        }
        _ = take(" ") || take("\u{202F}")  // A narrow no-break space.
        if take("AM") || take("am") { hour %= 12 } else if take("PM") || take("pm") { hour = hour % 12 + 12 }
        return Double(3_600 * hour + 60 * minute + second) + fraction
    }

    /// Parses a time zone, and returns its offset in seconds.
    private mutating func takeZone() -> Int? {
        if rest.isEmpty || take("Z") || take("UTC") { return 0 }
        let sign: Int? = if take("+") { 1 } else if take("-") { -1 } else { nil }
        guard let sign, let hours = take(digits: 2...2, upTo: 14) else { return nil }
        _ = take(":")
        return sign * (3_600 * hours + 60 * (take(digits: 2...2, upTo: 59) ?? 0))
    }
}
