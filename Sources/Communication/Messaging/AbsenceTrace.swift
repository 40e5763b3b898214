// Reads the file of `--faults trace:FILE`, which says when workers are absent.

internal import Platform

/// The rounds in which each worker is away. Each line of the file means the same as `stop:WORKER:FROM:ROUNDS`.
struct AbsenceTrace: Sendable, Equatable {
    static let form = "lines of WORKER FROM ROUNDS"

    /// For each rank, ascending ranges that do not overlap.
    private var absences: [[Range<UInt64>]]

    /// Lines may be in any order, and may overlap.
    init(_ text: TextLines, ranks: Int) throws(InputError) {
        var stops: [(rank: Int, rounds: Range<UInt64>)] = []
        for row in text.rows(columns: [["worker", "rank"], ["from", "start"], ["rounds", "duration"]]) {
            func refusal(_ expected: String) -> InputError {
                InputError(at: text.place(row.line), found: TextLines.shown(text.lines[row.line]), expected: expected)
            }
            let numbers = row.fields.compactMap { Int(whole: $0) }.compactMap { UInt32(exactly: $0) }.map { UInt64($0) }
            guard row.fields.count == 3, numbers.count == 3, numbers[2] > 0 else {
                throw refusal("WORKER FROM ROUNDS: whole numbers below 2^32, ROUNDS at least 1")
            }
            guard numbers[0] < ranks else { throw refusal("a worker from 0 to \(ranks - 1)") }
            let firstRound = numbers[1]
            let duration = numbers[2]
            stops.append((rank: Int(numbers[0]), rounds: firstRound..<firstRound + duration))
        }
        if stops.isEmpty { throw InputError(at: text.name, found: "no lines with numbers", expected: Self.form) }
        absences = Array(repeating: [], count: ranks)
        for (rank, rounds) in stops.sorted(by: { $0.rounds.lowerBound < $1.rounds.lowerBound }) {
            if let last = absences[rank].last, last.upperBound >= rounds.lowerBound {
                absences[rank][absences[rank].count - 1] = last.lowerBound..<max(last.upperBound, rounds.upperBound)
            } else {
                absences[rank].append(rounds)
            }
        }
    }

    /// All absences as a flat list. Each has three numbers: the rank, the first round, and the round after the last.
    var numbers: [UInt64] {
        var numbers: [UInt64] = []
        for (rank, ranges) in absences.enumerated() {
            for range in ranges { numbers += [UInt64(rank), range.lowerBound, range.upperBound] }
        }
        return numbers
    }

    /// Whether the rank is absent in a round. Servers, whose ranks follow those of the workers, are never absent.
    func isAbsent(_ rank: Int, round: UInt64) -> Bool {
        guard rank < absences.count else { return false }
        let ranges = absences[rank]
        // A binary search for the first range that ends after `round`.
        var (low, high) = (0, ranges.count)
        while low < high {
            let middle = (low + high) / 2
            if ranges[middle].upperBound <= round { low = middle + 1 } else { high = middle }
        }
        return low < ranges.count && ranges[low].contains(round)
    }
}
