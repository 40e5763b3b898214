// Decides whether the strings of a column are dates, and whether the day or the month comes first.

internal import Platform

/// A column whose strings are all dates, or all times of day and durations. Placeholders such as `NaT` are missing values.
struct DateColumn {
    /// The strings converted to days, once with the month read first and once with the day read first. Placeholders
    /// such as `NaT` give nil elements. A whole array is nil if any string is invalid in that order.
    private let monthFirst, dayFirst: [Double?]?
    /// The year of each string that has a year of two digits.
    private let shortYears: [Int?]
    /// False for times of day and durations; nil if all strings are placeholders.
    let hasDate: Bool?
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

    /// Converts the strings to days. Also returns whether the day comes first (nil if it does not matter), the 100
    /// years for which years of two digits stand, and a note if the strings leave a doubt.
    ///
    /// The arguments are these results for the training rows. `trainedDayFirst` decides ambiguous dates.
    /// `trainedYears` is nil if these are the training rows.
    func read(dayFirst trainedDayFirst: Bool?, years trainedYears: YearWindow?)
        -> (days: [Double], isDayFirst: Bool?, years: YearWindow, doubt: String?)
    {
        let isDayFirst = dayComesFirst(ifAmbiguous: trainedDayFirst ?? false)
        var doubts: [String] = []
        if let isDayFirst, let trainedDayFirst {
            if isDayFirst != trainedDayFirst {
                doubts.append("the \(isDayFirst ? "day" : "month") comes first, unlike in training")
            }
        } else if isAmbiguous {
            doubts.append("the month is taken to come first, so write them as 2024-12-31 if it does not")
        }
        let days = (isDayFirst == true ? dayFirst : monthFirst) ?? []
        let twoDigits = Set(shortYears.lazy.compactMap(\.self))
        let years =
            trainedYears
            ?? (twoDigits.isEmpty ? YearWindow(days: days.compactMap(\.self)) : YearWindow(shortYears: twoDigits))
        // The usual window reads 30 to 68 as 2030 to 2068, but spreadsheets read them as 1930 to 1968.
        if twoDigits.contains(where: { years != .usual || (30..<69).contains($0) }) {
            doubts.append("years of two digits are read as \(years.first) to \(years.first + 99)")
        }
        let isTraining = trainedYears == nil
        if isTraining && areMonths {
            doubts.append("to learn seasons, add a column with the names of the months, or use \(Setting.category)")
        } else if isTraining && mayBeCodes {
            doubts.append("if they are codes, \(Setting.category) reads them as categories")
        }
        if let (count, first) = placeholders {
            doubts.append(
                count == 1 ? "one field, \(first), is missing" : "\(count) fields such as \(first) are missing")
        }
        // Placeholders become NaN, and years of two digits move from the usual window into `years`.
        let shifted = zip(days, shortYears).map { day, year in (day ?? .nan) + (year.map(years.shift) ?? 0) }
        let kind = if hasDuration { "durations" } else if hasDate != false { "dates" } else { "times" }
        let doubt = doubts.isEmpty ? nil : "has \(kind); " + doubts.joined(separator: "; ")
        return (shifted, trainedDayFirst ?? isDayFirst, years, doubt)
    }

    /// Whether the day comes before the month; nil if both orders give the same days.
    private func dayComesFirst(ifAmbiguous fallback: Bool) -> Bool? {
        if monthFirst == dayFirst { return nil }
        return isAmbiguous ? fallback : monthFirst == nil
    }

    /// Returns nil unless all strings are dates, times or placeholders, in at least one order of day and month.
    init?(_ table: CategoryTable) {
        let readings = [false, true].map { DateReading(table, isDayFirst: $0, allowsNonDates: false) }
        guard table.count > 0, let valid = readings[0] ?? readings[1] else { return nil }
        monthFirst = readings[0]?.days
        dayFirst = readings[1]?.days
        shortYears = valid.shortYears
        hasDate = valid.hasDate
        hasDuration = valid.hasDuration
        let valuesRecur = table.counts.reduce(0, +) >= 2 * table.count
        areMonths =
            hasDate != false && (2...CategoryTable.limit).contains(table.count) && valuesRecur
            && readings.contains { $0?.areMonthsApart == true }
        mayBeCodes =
            table.count <= CategoryTable.mostDatesAsCategories
            && (0..<table.count).map { table.names[$0] }.allSatisfy { name in
                name.count <= 8 && name.allSatisfy("0123456789.-".contains)
            }
        let placeholderIndices = valid.days.indices.filter { valid.days[$0] == nil }
        let placeholderFields = placeholderIndices.reduce(0) { $0 + table.counts[$1] }
        placeholders = placeholderIndices.first.map { (placeholderFields, table.names[$0]) }
    }
}

/// The strings of a column, read as dates with either the day or the month first.
private struct DateReading {
    /// Each string as days; nil if it is not a date.
    private(set) var days: [Double?] = []
    private(set) var shortYears: [Int?] = []
    /// The indices of the strings that are neither dates nor placeholders.
    private(set) var nonDates: [Int] = []
    /// False for times of day; nil if there are neither dates nor times.
    private(set) var hasDate: Bool?
    private(set) var hasDuration = false

    /// Whether there are several dates, and no two of them are closer than the shortest month.
    var areMonthsApart: Bool {
        let sorted = Set(days.compactMap(\.self)).sorted()
        return sorted.count > 1 && zip(sorted, sorted.dropFirst()).allSatisfy { $1 - $0 >= 28 }
    }

    /// Returns nil as soon as the strings are clearly not dates, so that a column of a million IDs costs almost
    /// nothing. Even with `allowsNonDates`, at most 20 strings plus half of those read so far may be something else.
    init?(_ table: CategoryTable, isDayFirst: Bool, allowsNonDates: Bool) {
        // The parsed dates from string `first` on. All cores parse them, and each batch is about 16 times the last.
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
            nonDates.append(k)
            if !allowsNonDates || nonDates.count > 20 + k / 2 { return nil }
        }
    }
}

extension CategoryTable {
    /// A column with at most this many distinct dates works as categories, so a word among them is not an error.
    fileprivate static let mostDatesAsCategories = 20

    /// Returns an error for the first date that is invalid in the training order of day and month. Returns nil if
    /// there is none, or if there are so many that the file clearly uses the other order. `base` is the text's start.
    func strayDate(dayFirst: Bool, base: UnsafePointer<UInt8>) -> CSVFault? {
        guard let reading = DateReading(self, isDayFirst: dayFirst, allowsNonDates: true),
            let firstNonDate = reading.nonDates.first,
            !TableDialect.isClear(reading.nonDates.reduce(0) { $0 + counts[$1] }, of: counts.reduce(0, +))
        else { return nil }
        return unsafe CSVFault(
            position: fields[firstNonDate].text.baseAddress! - base, found: quoted(Array(fields[firstNonDate].text)),
            expected: "a date with the \(dayFirst ? "day" : "month") first, as in training, or dates such as 2024-12-31"
        )
    }

    /// Returns an error for the first string that is not a date, in a column that had dates in training. `hadTimes`
    /// says whether these were times of day or durations; nil if that is unknown. `base` is the start of the file's text.
    func firstNonDate(column: String, hadTimes: Bool?, base: UnsafePointer<UInt8>) -> CSVFault {
        // The dates may be valid one by one, but mix both orders of day and month, or mix with times of day.
        let readings = [false, true].compactMap { DateReading(self, isDayFirst: $0, allowsNonDates: true) }
        let inBestOrder = readings.min { $0.nonDates.count < $1.nonDates.count }?.nonDates.first
        let values = (0..<count).lazy.filter { !isPlaceholder($0) }
        let field = inBestOrder ?? values.first { !isDate($0) } ?? values.first ?? 0
        let forms = (date: "a date such as 2024-12-31", time: "a time such as 13:05 or a duration such as 3 days")
        let expected = hadTimes.map { $0 ? forms.time : forms.date } ?? "\(forms.date), or \(forms.time)"
        return unsafe fault(field, column: column, base: base, expected: expected + ", as in training")
    }

    /// Returns an error for the first date, in a column that had numbers in training; nil if all are placeholders.
    func firstDate(column: String, base: UnsafePointer<UInt8>) -> CSVFault? {
        guard let field = (0..<count).first(where: isDate) else { return nil }
        return unsafe fault(field, column: column, base: base, expected: "a number, as in the training data")
    }

    private func isDate(_ k: Int) -> Bool {
        [false, true].contains { unsafe WrittenDate(Array(fields[k].text), isDayFirst: $0) != nil }
    }

    private func isPlaceholder(_ k: Int) -> Bool { unsafe WrittenDate.isPlaceholder(Array(fields[k].text)) }

    private func fault(_ k: Int, column: String, base: UnsafePointer<UInt8>, expected: String) -> CSVFault {
        unsafe CSVFault(
            position: fields[k].text.baseAddress! - base,
            found: "\(quoted(Array(fields[k].text))) in column \"\(column)\"", expected: expected)
    }

    /// Returns an error for the first string that is not a date, if the column consists mostly of dates. `base` is the
    /// start of the file's text.
    ///
    /// `isNumeric` means that the column had numbers or dates in training. In that case, one date above the offending
    /// string is enough for the error.
    func faultAmongDates(column: String, isNumeric: Bool, base: UnsafePointer<UInt8>) -> CSVFault? {
        let readings = [false, true].compactMap { DateReading(self, isDayFirst: $0, allowsNonDates: true) }
        let best = readings.min { $0.nonDates.count < $1.nonDates.count }
        guard let best, let firstNonDate = best.nonDates.first else { return nil }
        let text = unsafe quoted(Array(fields[firstNonDate].text))
        let position = unsafe fields[firstNonDate].text.baseAddress! - base
        if isNumeric {
            guard best.days[..<firstNonDate].contains(where: { $0 != nil }) else { return nil }
            return CSVFault(position: position, found: text, expected: "a date, as in the rows above")
        }
        let dates = best.days.indices.filter { best.days[$0] != nil }
        let dateFields = dates.reduce(0) { $0 + counts[$1] }
        let allFields = best.nonDates.reduce(dateFields) { $0 + counts[$1] }
        let areMostFields = Double(dateFields) >= FieldTally.numericShare * Double(allFields)
        // Also compare the numbers of distinct strings, because a single word such as `open` may fill many rows.
        let areMostStrings = dates.count > 20 * best.nonDates.count
        guard areMostFields || areMostStrings, dates.count > Self.mostDatesAsCategories else { return nil }
        let kind = best.hasDate == true ? "date" : "time"
        return CSVFault(
            position: position,
            found: "\(text) in column \"\(column)\", where \(dateFields) of \(allFields) fields are \(kind)s",
            expected: "a \(kind) like the others (\(Setting.missing) WORD reads a word as a missing value, "
                + "\(Setting.category) \(column) reads the whole column as categories)")
    }
}
