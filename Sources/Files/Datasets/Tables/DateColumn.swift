// Decides whether the strings of a column are dates, and whether the day or the month comes first.

internal import Platform

/// A column whose strings are all dates, or all times of day and durations. Placeholders such as `NaT` are missing values.
struct DateColumn {
    /// The strings converted to days, once with the month read first and once with the day read first. Placeholders
    /// such as `NaT` give nil elements. A whole array is nil if any string is invalid in that order.
    private let monthFirst, dayFirst: [Double?]?
    /// The year of each string that has a year of two digits.
    private let shortYears: [Int?]
    private let hasDate: Bool
    private let hasDuration: Bool
    /// Whether the dates recur and are at least a month apart, so that they can also be categories.
    private let areMonths: Bool
    /// Whether the strings may be categories instead: there are only a few, and all have a short form such as `2003-04`
    /// or `10.11.11`.
    private let mayBeCodes: Bool
    /// The number of fields that are placeholders, and the first of them.
    private let placeholders: (count: Int, first: String)?

    /// Whether both orders are possible, and give different days.
    var isAmbiguous: Bool { monthFirst != nil && dayFirst != nil && monthFirst != dayFirst }

    /// Returns each string as days, whether the day comes first (nil if it does not matter), the years for which two
    /// digits stand, and a note if the strings leave a doubt.
    ///
    /// `trained` is the order in the training rows, which decides ambiguous dates. `known` is the window of the
    /// training rows; nil if these are the training rows.
    func read(dayFirst trained: Bool?, years known: YearWindow?)
        -> (days: [Double], isDayFirst: Bool?, years: YearWindow, doubt: String?)
    {
        let isDayFirst: Bool? =
            if monthFirst == dayFirst { nil } else if isAmbiguous { trained ?? false } else { monthFirst == nil }
        var doubts: [String] = []
        if let isDayFirst, let trained {
            if isDayFirst != trained {
                doubts.append("the \(isDayFirst ? "day" : "month") comes first, unlike in training")
            }
        } else if isAmbiguous {
            doubts.append("the month is taken to come first, so write them as 2024-12-31 if it does not")
        }
        let days = (isDayFirst == true ? dayFirst : monthFirst) ?? []
        let short = Set(shortYears.lazy.compactMap(\.self))
        let years = known ?? (short.isEmpty ? YearWindow(days: days.compactMap(\.self)) : YearWindow(shortYears: short))
        if short.contains(where: { years != .usual || (30..<69).contains($0) }) {
            doubts.append("years of two digits are read as \(years.first) to \(years.first + 99)")
        }
        if known == nil && areMonths {
            doubts.append("to learn seasons, add a column with the names of the months, or use \(Setting.category)")
        } else if known == nil && mayBeCodes {
            doubts.append("if they are codes, \(Setting.category) reads them as categories")
        }
        if let (count, first) = placeholders {
            doubts.append(
                count == 1 ? "one field, \(first), is missing" : "\(count) fields such as \(first) are missing")
        }
        let shifted = zip(days, shortYears).map { ($0 ?? .nan) + ($1.map(years.shift) ?? 0) }
        let kind = if hasDuration { "durations" } else if hasDate { "dates" } else { "times" }
        let doubt = doubts.isEmpty ? nil : "has \(kind); " + doubts.joined(separator: "; ")
        return (shifted, trained ?? isDayFirst, years, doubt)
    }

    init?(_ table: CategoryTable) {
        let readings = [false, true].map { DateReading(table, isDayFirst: $0, allowsOthers: false) }
        guard table.count > 0, let first = readings[0] ?? readings[1] else { return nil }
        monthFirst = readings[0]?.days
        dayFirst = readings[1]?.days
        shortYears = first.shortYears
        hasDate = first.hasDate ?? true
        hasDuration = first.hasDuration
        let valuesRecur = table.counts.reduce(0, +) >= 2 * table.count
        areMonths =
            hasDate && (2...CategoryTable.limit).contains(table.count) && valuesRecur
            && readings.contains { $0?.areMonthsApart == true }
        mayBeCodes =
            table.count <= CategoryTable.mostDatesAsCategories
            && (0..<table.count).map { table.names[$0] }.allSatisfy {
                $0.count <= 8 && $0.allSatisfy("0123456789.-".contains)
            }
        let gaps = first.days.indices.filter { first.days[$0] == nil }
        placeholders = gaps.first.map { k in (gaps.reduce(0) { $0 + table.counts[$1] }, table.names[k]) }
    }
}

/// The strings of a column, read as dates with either the day or the month first.
private struct DateReading {
    /// Each string as days; nil if it is not a date.
    private(set) var days: [Double?] = []
    /// The `WrittenDate.shortYear` of each string.
    private(set) var shortYears: [Int?] = []
    /// The indices of the strings that are neither dates nor placeholders.
    private(set) var others: [Int] = []
    /// False for times of day; nil if there are neither dates nor times.
    private(set) var hasDate: Bool?
    private(set) var hasDuration = false

    /// Whether there are several dates, and no two of them are closer than the shortest month.
    var areMonthsApart: Bool {
        let sorted = Set(days.compactMap(\.self)).sorted()
        return sorted.count > 1 && zip(sorted, sorted.dropFirst()).allSatisfy { $1 - $0 >= 28 }
    }

    /// Returns nil as soon as the strings are clearly not dates, so that a column of a million IDs costs almost
    /// nothing.
    init?(_ table: CategoryTable, isDayFirst: Bool, allowsOthers: Bool) {
        // The parsed dates from string `first` on. All cores parse them, in batches of growing size.
        var batch: (first: Int, dates: [WrittenDate?]) = (0, [])
        for k in 0..<table.count {
            if k == batch.first + batch.dates.count {
                let dates = Blocks.elements(of: min(table.count - k, 1 + 15 * k), length: 512) {
                    unsafe WrittenDate(Array(table.fields[k + $0].text), isDayFirst: isDayFirst)
                }
                batch = (k, dates)
            }
            // A column has either dates or times of day, and its first value decides which.
            if let date = batch.dates[k - batch.first], hasDate == nil || hasDate == date.hasDate {
                days.append(date.days)
                shortYears.append(date.shortYear)
                hasDate = date.hasDate
                hasDuration = hasDuration || date.isDuration
                continue
            }
            days.append(nil)
            shortYears.append(nil)
            if unsafe WrittenDate.isPlaceholder(Array(table.fields[k].text)) { continue }
            others.append(k)
            if !allowsOthers || others.count > 20 + k / 2 { return nil }
        }
    }
}

extension CategoryTable {
    /// A column with at most this many distinct dates works as categories, so a word among them is not an error.
    fileprivate static let mostDatesAsCategories = 20

    /// Returns an error for the first date that is invalid in the training order of day and month. Returns nil if
    /// there is none, or if there are so many that the file clearly uses the other order.
    func strayDate(dayFirst: Bool, base: UnsafePointer<UInt8>) -> CSVFault? {
        guard let reading = DateReading(self, isDayFirst: dayFirst, allowsOthers: true),
            let firstOther = reading.others.first,
            !TableSpelling.isClear(reading.others.reduce(0) { $0 + counts[$1] }, of: counts.reduce(0, +))
        else { return nil }
        return unsafe CSVFault(
            position: fields[firstOther].text.baseAddress! - base, found: quoted(Array(fields[firstOther].text)),
            expected: "a date with the \(dayFirst ? "day" : "month") first, as in training, or dates such as 2024-12-31"
        )
    }

    /// Returns an error for the first string that is not a date, if the column consists mostly of dates. `base` is the
    /// start of the file's text.
    ///
    /// `isNumeric` means that the column had numbers or dates in training. In that case, one date above the offending
    /// string is enough for the error.
    func faultAmongDates(column: String, isNumeric: Bool, base: UnsafePointer<UInt8>) -> CSVFault? {
        let readings = [false, true].compactMap { DateReading(self, isDayFirst: $0, allowsOthers: true) }
        guard let best = readings.min(by: { $0.others.count < $1.others.count }), let firstOther = best.others.first
        else {
            return nil
        }
        let text = unsafe quoted(Array(fields[firstOther].text))
        let position = unsafe fields[firstOther].text.baseAddress! - base
        if isNumeric {
            guard best.days[..<firstOther].contains(where: { $0 != nil }) else { return nil }
            return CSVFault(position: position, found: text, expected: "a date, as in the rows above")
        }
        let dates = best.days.indices.filter { best.days[$0] != nil }
        let dated = dates.reduce(0) { $0 + counts[$1] }
        let present = best.others.reduce(dated) { $0 + counts[$1] }
        // Also compare the numbers of distinct strings, because a single word such as `open` may fill many rows.
        let areMost = Double(dated) >= FieldTally.numericShare * Double(present) || dates.count > 20 * best.others.count
        guard areMost, dates.count > Self.mostDatesAsCategories else { return nil }
        let kind = best.hasDate == true ? "date" : "time"
        return CSVFault(
            position: position,
            found: "\(text) in column \"\(column)\", where \(dated) of \(present) fields are \(kind)s",
            expected: "a \(kind) like the others (\(Setting.missing) WORD reads a word as a missing value, "
                + "\(Setting.category) \(column) reads the whole column as categories)")
    }
}
