// Decides whether a text column consists of numbers in other notations. Each worker thread counts its own fields.

internal import Platform

/// Counts how many fields of a text column are numbers in some notation, such as `1,036` or `$5`.
struct FieldTally {
    /// A field and its position in the text.
    struct Sample {
        let position: Int
        let text: [UInt8]

        static func earlier(_ a: Sample?, _ b: Sample?) -> Sample? {
            guard let a, let b else { return a ?? b }
            return b.position < a.position ? b : a
        }
    }

    /// The fields as read with one of the decimal marks.
    private struct Reading {
        var numbers = 0
        var firstNonNumber: Sample?
        /// Whether any number has a special notation, such as `1,036` or `$5`.
        var hasNotation = false
        var percents = 0
        /// How many fields are other nonzero numbers.
        var nonPercents = 0
        var firstPercent: Sample?
        var firstNonPercent: Sample?
        /// The first number of each currency.
        var currencies: [(unit: WrittenNumber.Unit, first: Sample)] = []

        static func += (reading: inout Reading, later: Reading) {
            reading.numbers += later.numbers
            reading.firstNonNumber = Sample.earlier(reading.firstNonNumber, later.firstNonNumber)
            reading.hasNotation = reading.hasNotation || later.hasNotation
            reading.percents += later.percents
            reading.nonPercents += later.nonPercents
            reading.firstPercent = Sample.earlier(reading.firstPercent, later.firstPercent)
            reading.firstNonPercent = Sample.earlier(reading.firstNonPercent, later.firstNonPercent)
            for (unit, first) in later.currencies { reading.add(unit, first) }
        }

        mutating func add(_ currency: WrittenNumber.Unit, _ sample: Sample) {
            if let k = currencies.firstIndex(where: { $0.unit == currency }) {
                currencies[k].first = Sample.earlier(currencies[k].first, sample)!
            } else {
                currencies.append((currency, sample))
            }
        }

        /// Two example fields with different units; nil if all numbers have the same unit.
        var conflictingUnits: (Sample, Sample)? {
            if let firstPercent, let firstNonPercent { return (firstPercent, firstNonPercent) }
            let examples = currencies.map(\.first).sorted { $0.position < $1.position }
            return examples.count > 1 ? (examples[0], examples[1]) : nil
        }

        /// How many fields are numbers of the same unit, and an example of a field that has another unit or is not a
        /// number.
        var agreement: (numbers: Int, outlier: Sample?) {
            if percents > 0 && nonPercents > 0 {
                return (numbers - min(percents, nonPercents), percents < nonPercents ? firstPercent : firstNonPercent)
            }
            if currencies.count > 1 {
                // Currencies are not counted, so only the first field of the latest currency is subtracted.
                return (numbers - 1, currencies.map(\.first).max { $0.position < $1.position })
            }
            return (numbers, firstNonNumber)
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
        tally.overflow = Sample.earlier(tally.overflow, later.overflow)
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
            overflow = Sample.earlier(overflow, sample)
        }
        let isPlain = plain != nil
        point += Self.reading(asPoint, times, sample, isPlain: isPlain)
        comma += Self.reading(asComma, times, sample, isPlain: isPlain)
    }

    /// The reading of a single field. A plain number, such as `-1.5`, has no thousands separator or unit.
    private static func reading(_ number: WrittenNumber?, _ times: Int, _ sample: Sample, isPlain: Bool) -> Reading {
        var reading = Reading()
        guard let number, Float(number.value).isFinite else {
            reading.firstNonNumber = sample
            return reading
        }
        reading.numbers = times
        reading.hasNotation = !isPlain
        if number.unit == .percent {
            reading.percents = times
            reading.firstPercent = sample
        } else if number.value != 0 {
            reading.nonPercents = times
            reading.firstNonPercent = sample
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
        // The marks with which all fields are numbers of one unit.
        let fittingMarks = DecimalMark.allCases.filter {
            readings[$0]!.agreement.numbers == present && readings[$0]!.agreement.outlier == nil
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
        return verdictOnOutliers(in: readings[best]!, column: column)
    }

    /// The verdict if no decimal mark fits all fields. `best` is the reading with the most numbers of one unit.
    private func verdictOnOutliers(in best: Reading, column: String) -> Verdict {
        let (numbers, outlier) = best.agreement
        let numericFields = numbers + unbounded
        let isNumeric = numericFields > 0 && Double(numericFields) >= Self.numericShare * Double(present)
        guard let outlier, isNumeric else { return mixedUnits(column: column).map { .mistake($0) } ?? .categories }
        if outlier.position == overflow?.position {
            return .mistake(
                CSVFault(position: outlier.position, found: quoted(outlier.text), expected: "a finite 32-bit float"))
        }
        if best.numbers == present, let (a, b) = best.conflictingUnits {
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
        let (usualReading, otherReading) = usual == .point ? (point, comma) : (comma, point)
        let areRare = !TableDialect.isClear(present - usualReading.agreement.numbers, of: present)
        let otherMarkFitsAll = otherReading.agreement.numbers == present
        return ambiguous != nil && otherMarkFitsAll && areRare ? usualReading.agreement.outlier : nil
    }

    /// The error for a column of numbers that are partly in one unit and partly in another.
    private func mixedUnits(column: String) -> CSVFault? {
        let best = point.numbers < comma.numbers ? comma : point
        guard best.numbers == present, let (a, b) = best.conflictingUnits else { return nil }
        return a.position < b.position
            ? Self.fault(b, besides: a, column: column) : Self.fault(a, besides: b, column: column)
    }

    /// The error for the field `odd`, whose unit differs from that of `other`.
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
        let usesComma = usual == .comma || comma.agreement.numbers > point.agreement.numbers
        return (usesComma ? comma : point).agreement.outlier
    }
}

extension Double {
    /// The number as short text for messages, such as `1036` or `1.036`.
    fileprivate var written: String { self == rounded() && magnitude < 1e15 ? "\(Int(self))" : "\(self)" }
}
