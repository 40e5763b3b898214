// Chooses the scale of a table's numbers in sparse rows. The reading thread calls it, and the workers count.

internal import Glibc
internal import Platform

/// Summary statistics of a numeric column. They do not depend on the order of the rows.
struct NumberProfile {
    private var count = 0
    private var nonzeros = 0
    /// The sum of the binary exponents of the nonzero numbers.
    private var exponentSum = 0
    private var least = Double.infinity
    private var greatest = -Double.infinity
    private(set) var areWhole = true
    /// Whether 2 or 3 occurs, as in a column of counts.
    private var hasSmallCount = false

    /// Whether the largest magnitude is over 32 times the typical one. The typical magnitude is the geometric mean of
    /// the nonzero magnitudes, each rounded down to a power of 2.
    var hasHeavyTail: Bool { nonzeros > 0 && max(greatest, -least) > 32 * exp2(Double(exponentSum) / Double(nonzeros)) }

    /// Whether the numbers are integers with a wider range than a 0/1 flag.
    var hasSeveralWholeNumbers: Bool { areWhole && greatest - least > 1 }

    /// Whether the numbers may be category codes: integers that look neither like flags nor like counts.
    var mayBeCodes: Bool { hasSeveralWholeNumbers && !(greatest > 10 && hasSmallCount) }

    /// Whether the numbers may be IDs: they are integers, none is negative, most are nonzero, and the largest exceeds
    /// 100. The last condition excludes grades and ages.
    var mayBeIdentifiers: Bool { hasSeveralWholeNumbers && least >= 0 && greatest > 100 && isCentred }

    /// The range of the numbers; nil unless there are at least two different ones.
    var range: ClosedRange<Double>? { least < greatest ? least...greatest : nil }

    @inline(__always) mutating func add(_ x: Double) {
        count += 1
        if x != 0 {
            nonzeros += 1
            exponentSum += Int(x.exponent)
        }
        least = min(least, x)
        greatest = max(greatest, x)
        if x != x.rounded(.down) { areWhole = false }
        if x == 2 || x == 3 { hasSmallCount = true }
    }

    /// Adds the numbers of other rows.
    mutating func join(_ other: NumberProfile) {
        count += other.count
        nonzeros += other.nonzeros
        exponentSum += other.exponentSum
        least = min(least, other.least)
        greatest = max(greatest, other.greatest)
        areWhole = areWhole && other.areWhole
        hasSmallCount = hasSmallCount || other.hasSmallCount
    }

    /// The profile of each feature in the training rows. A column of strings has an empty profile.
    static func all(of fields: TableFields) -> [NumberProfile] {
        fields.reduceNumbers(NumberProfile()) { profile, _, x in
            profile.add(x)
        } joining: { profile, later in
            profile.join(later)
        }
    }

    /// The profile of each feature in a few hundred rows from all over the table. That is enough for a hint.
    static func sampled(_ fields: TableFields) -> [NumberProfile] {
        let width = fields.width
        let values = unsafe fields.values.pointer
        let features = (0..<width).filter { fields.texts(ofFeature: $0) == nil }
        var profiles = Array(repeating: NumberProfile(), count: width)
        // Use an odd step, so that the sample sees both kinds of rows if two kinds alternate.
        let step = (fields.rowCount / 256) | 1
        for row in stride(from: 0, to: fields.rowCount, by: step) {
            for k in features where unsafe !values[row * width + k].isNaN {
                unsafe profiles[k].add(values[row * width + k])
            }
        }
        return profiles
    }

    /// The scales that give each column's stored values a mean square of 1. A column is also centred, unless most of
    /// its values are 0.
    static func scales(_ profiles: [NumberProfile], of fields: TableFields, _ scaling: ColumnScaling)
        -> [TableEncoding.Scale]
    {
        // Subtract the minimum before summing, so that large values such as time stamps lose no precision.
        let shifts = profiles.map { profile in
            var scale = TableEncoding.Scale(isLogarithmic: scaling == .logarithmic && profile.hasHeavyTail)
            if profile.isCentred { scale.offset = scale(profile.least) }
            return scale
        }
        let sums = fields.reduceNumbers(SIMD2<Double>()) { sums, k, x in
            let shifted = shifts[k](x)
            sums += SIMD2(shifted, shifted * shifted)
        } joining: {
            $0 += $1
        }
        return profiles.indices.map { k in
            var scale = shifts[k]
            let profile = profiles[k]
            // Sparse rows do not store the zeros of a column that is not centred.
            let storedCount = profile.isCentred ? profile.count : profile.nonzeros
            let moments = sums[k] / Double(max(1, storedCount))
            let mean = profile.isCentred ? moments[0] : 0
            let meanSquare = moments[1]
            if scaling == .unscaled {
                // The values stay as they are, but a missing one becomes the mean.
                return TableEncoding.Scale(isLogarithmic: false, fill: profile.isCentred ? scale.offset + mean : nil)
            }
            let variance = meanSquare - mean * mean
            scale.offset += mean
            scale.divisor = variance > 0 ? variance.squareRoot() : 1
            return scale
        }
    }

    /// Whether the column is centred on its mean: most values are nonzero, and they are not all equal.
    private var isCentred: Bool { 2 * nonzeros > count && least < greatest }
}

extension TableFields {
    /// Reduces the numbers of each feature, skipping held-out rows, missing values and strings. The result does not
    /// depend on the number of workers.
    @inline(__always) func reduceNumbers<Result: Sendable>(
        _ empty: Result, _ add: @Sendable (inout Result, _ feature: Int, Double) -> Void,
        joining join: (inout Result, Result) -> Void
    ) -> [Result] {
        let width = width
        let rows = rowCount
        let blockRows = 4_096
        let isHeldOut = isHeldOut
        let features = (0..<width).filter { texts(ofFeature: $0) == nil }
        var total = Array(repeating: empty, count: width)
        var blocks = Array(repeating: total, count: (rows + blockRows - 1) / blockRows)
        // The values are only read.
        nonisolated(unsafe) let values = unsafe values.pointer
        team.share(&blocks) { block, results in
            var partial = results
            for row in block * blockRows..<min(rows, (block + 1) * blockRows) where isHeldOut?[row] != true {
                for k in features {
                    let x = unsafe values[row * width + k]
                    if !x.isNaN { add(&partial[k], k, x) }
                }
            }
            results = partial
        }
        for block in blocks { for k in features { join(&total[k], block[k]) } }
        return total
    }
}
