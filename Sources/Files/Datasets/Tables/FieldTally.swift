// Decides whether a text column consists of numbers in other notations. Each worker thread counts its own fields.

internal import Platform

/// Counts how many fields of a text column are numbers in some notation, such as `1,036` or `$5`.
struct FieldTally {
    /// A field and its position in the text.
    struct Sample {
        let position: Int
        let text: [UInt8]

        static func first(_ a: Sample?, _ b: Sample?) -> Sample? {
            guard let a, let b else { return a ?? b }
            return b.position < a.position ? b : a
        }
    }

    /// The fields as read with one of the decimal marks.
    private struct Reading {
        var numbers = 0
        /// The first field that is not a number.
        var odd: Sample?
        /// Whether any number has a special notation, such as `1,036` or `$5`.
        var hasNotation = false
        /// How many fields are percentages.
        var percents = 0
        /// How many fields are other nonzero numbers.
        var others = 0
        var firstPercent: Sample?
        var firstOther: Sample?
        /// The first number of each currency.
        var currencies: [(unit: WrittenNumber.Unit, first: Sample)] = []

        static func += (reading: inout Reading, later: Reading) {
            reading.numbers += later.numbers
            reading.odd = Sample.first(reading.odd, later.odd)
            reading.hasNotation = reading.hasNotation || later.hasNotation
            reading.percents += later.percents
            reading.others += later.others
            reading.firstPercent = Sample.first(reading.firstPercent, later.firstPercent)
            reading.firstOther = Sample.first(reading.firstOther, later.firstOther)
            for (unit, first) in later.currencies { reading.add(unit, first) }
        }

        mutating func add(_ currency: WrittenNumber.Unit, _ sample: Sample) {
            if let k = currencies.firstIndex(where: { $0.unit == currency }) {
                currencies[k].first = Sample.first(currencies[k].first, sample)!
            } else {
                currencies.append((currency, sample))
            }
        }

        /// Two example fields with different units; nil if all numbers have the same unit.
        var units: (Sample, Sample)? {
            if let firstPercent, let firstOther { return (firstPercent, firstOther) }
            let first = currencies.map(\.first).sorted { $0.position < $1.position }
            return first.count > 1 ? (first[0], first[1]) : nil
        }

        /// The number of fields that are numbers of the same unit. `odd` is an example of a field that has another unit
        /// or is not a number.
        var agreement: (numbers: Int, odd: Sample?) {
            if percents > 0 && others > 0 {
                return (numbers - min(percents, others), percents < others ? firstPercent : firstOther)
            }
            if currencies.count > 1 {
                return (numbers - 1, currencies.map(\.first).max { $0.position < $1.position })
            }
            return (numbers, odd)
        }
    }

    /// The number of fields that are not missing.
    private var present = 0
    /// The number of those fields that stand for a number that is not finite, such as `inf`.
    private var unbounded = 0
    /// The first plain number that is too large for a float.
    private var overflow: Sample?
    private var point = Reading()
    private var comma = Reading()
    /// The first number whose value depends on the decimal mark.
    private var ambiguous: (sample: Sample, point: Double, comma: Double)?

    /// If at least this share of the fields are numbers, the column is numeric, and other strings in it are errors.
    static let numericShare = 0.75

    static func += (tally: inout FieldTally, later: FieldTally) {
        tally.present += later.present
        tally.unbounded += later.unbounded
        tally.overflow = Sample.first(tally.overflow, later.overflow)
        tally.point += later.point
        tally.comma += later.comma
        if let other = later.ambiguous, tally.precedesAmbiguous(other.sample.position) {
            tally.ambiguous = other
        }
    }

    /// Whether `position` comes before all ambiguous numbers found so far.
    private func precedesAmbiguous(_ position: Int) -> Bool { ambiguous.map { position < $0.sample.position } ?? true }

    /// Adds a field that is not missing, and that occurs `times` times, first at `position`.
    mutating func count(_ field: CSVField, times: Int = 1, at position: Int, _ syntax: CSVSyntax) {
        let sample = Sample(position: position, text: unsafe Array(field.text))
        let asPoint = unsafe WrittenNumber(field.text, decimal: .point)
        let asComma = unsafe WrittenNumber(field.text, decimal: .comma)
        present += times
        if unsafe asPoint == nil && asComma == nil && syntax.isUnbounded(field) { unbounded += times }
        if let asPoint, let asComma, asPoint.value != asComma.value, precedesAmbiguous(position) {
            ambiguous = (sample, asPoint.value, asComma.value)
        }
        let plain = unsafe syntax.number(field)
        if let plain, !Float(plain).isFinite {
            unbounded += times
            overflow = Sample.first(overflow, sample)
        }
        let isBareNumber = plain != nil
        point += Self.reading(asPoint, times, sample, isBareNumber: isBareNumber)
        comma += Self.reading(asComma, times, sample, isBareNumber: isBareNumber)
    }

    private static func reading(_ number: WrittenNumber?, _ times: Int, _ sample: Sample, isBareNumber: Bool) -> Reading
    {
        var reading = Reading()
        guard let number, Float(number.value).isFinite else {
            reading.odd = sample
            return reading
        }
        reading.numbers = times
        reading.hasNotation = !isBareNumber
        if number.unit == .percent {
            reading.percents = times
            reading.firstPercent = sample
        } else if number.value != 0 {
            reading.others = times
            reading.firstOther = sample
        }
        if case .currency = number.unit { reading.add(number.unit, sample) }
        return reading
    }

    // MARK: Verdict

    enum Verdict {
        /// The column is numeric, with this decimal mark.
        case numbers(DecimalMark)
        case categories
        case mistake(CSVFault)
    }

    /// Decides whether the column is numeric, is categorical, or has an error. `usual` is the decimal mark of the file;
    /// nil if it is unknown.
    func verdict(column: String, usual: DecimalMark?) -> Verdict {
        if present == 0 { return .categories }
        let readings = [DecimalMark.point: point, .comma: comma]
        let fittingMarks = DecimalMark.allCases.filter {
            readings[$0]!.agreement.numbers == present && readings[$0]!.agreement.odd == nil
        }
        if fittingMarks.count == 2, usual == nil, let ambiguous {
            let a = ambiguous.point.written
            let b = ambiguous.comma.written
            return .mistake(
                CSVFault(
                    position: ambiguous.sample.position,
                    found: "\(quoted(ambiguous.sample.text)) in column \"\(column)\", which may be \(a) or \(b)",
                    expected: "\(Setting.decimal) . for \(a), or \(Setting.decimal) , for \(b)"))
        }
        if let mark = fittingMarks.first(where: { $0 == usual }) ?? fittingMarks.first {
            return readings[mark]!.hasNotation ? .numbers(mark) : .categories
        }
        let best = DecimalMark.allCases.max { readings[$0]!.agreement.numbers < readings[$1]!.agreement.numbers }!
        let (numbers, outlier) = readings[best]!.agreement
        guard let outlier, numbers + unbounded > 0,
            Double(numbers + unbounded) >= Self.numericShare * Double(present)
        else { return mixedUnits(column: column).map { .mistake($0) } ?? .categories }
        if outlier.position == overflow?.position {
            return .mistake(
                CSVFault(position: outlier.position, found: quoted(outlier.text), expected: "a finite 32-bit float"))
        }
        if readings[best]!.numbers == present, let (a, b) = readings[best]!.units {
            return .mistake(Self.fault(outlier, besides: a.position == outlier.position ? b : a, column: column))
        }
        return .mistake(
            CSVFault(
                position: outlier.position,
                found:
                    "\(quoted(outlier.text)) in column \"\(column)\", where \(numbers) of \(present) fields are numbers",
                expected:
                    "a number (\(Setting.missing) WORD reads a word as a missing value, \(Setting.category) \(column) reads "
                    + "the whole column as categories)"))
    }

    /// The first field that is a number only with the other decimal mark than `usual`. Nil unless such fields are
    /// rare, and switching the mark would change the values of other fields.
    func stray(from usual: DecimalMark) -> Sample? {
        let (usualReading, other) = usual == .point ? (point, comma) : (comma, point)
        let isClear = TableSpelling.isClear(present - usualReading.agreement.numbers, of: present)
        return ambiguous != nil && other.agreement.numbers == present && !isClear ? usualReading.agreement.odd : nil
    }

    /// The error for a column of numbers that are partly in one unit and partly in another.
    private func mixedUnits(column: String) -> CSVFault? {
        let most = point.numbers < comma.numbers ? comma : point
        guard most.numbers == present, let (a, b) = most.units else { return nil }
        return a.position < b.position
            ? Self.fault(b, besides: a, column: column) : Self.fault(a, besides: b, column: column)
    }

    private static func fault(_ odd: Sample, besides other: Sample, column: String) -> CSVFault {
        CSVFault(
            position: odd.position,
            found: "\(quoted(odd.text)) in column \"\(column)\", which also has \(quoted(other.text))",
            expected:
                "one unit (\(Setting.missing) \(quoted(odd.text)) reads it as a missing value, "
                + "\(Setting.category) \(column) reads the whole column as categories)")
    }

    /// The first field that is not a number, for a column that must be numeric.
    func odd(usual: DecimalMark?) -> Sample? {
        let readings = [point.agreement, comma.agreement]
        return (usual == .comma || readings[1].numbers > readings[0].numbers ? readings[1] : readings[0]).odd
    }
}

extension Double {
    /// The number as short text for messages, such as `1036` or `1.036`.
    fileprivate var written: String { self == rounded() && magnitude < 1e15 ? "\(Int(self))" : "\(self)" }
}
