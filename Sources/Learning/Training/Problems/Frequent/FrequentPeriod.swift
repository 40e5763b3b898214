// Decides how often workers merge their copies of the frequent features.

/// The merge period: the number of rows that a worker trains on between two merges.
///
/// A round is the time in which each of the N workers merges once. Merges are damped, so one round moves the most
/// frequent features only part of the way. The final loss therefore depends on the number of rounds while the step size
/// is large. To keep that number, the period shrinks as N grows.
struct FrequentPeriod: Equatable {
    /// The desired number of rounds in the first epoch. With fewer, the damping raises the final loss noticeably.
    private static let wantedRounds = 32
    /// The minimum number of rounds in the first epoch, even if workers then have to queue for the common copy.
    private static let fewestRounds = 8
    /// The longest initial period, in rows. Longer periods save no more time.
    private static let mostRows = 1_024
    /// The factor by which the period may grow as the step size falls.
    private static let mostGrowth = 4.0

    /// The period at the first step size.
    let firstRows: Int
    /// The merge period that is assumed when deciding which features count as frequent.
    let typicalRows: Int
    /// Whether the user has given the period.
    let isFixed: Bool
    private let startsShort: Bool

    /// Chooses the period for N `workers` and M `rows` in all, unless the user has `given` one.
    ///
    /// With `startsShort`, the first periods are short. This is for data with a dominant class. Until the first merges,
    /// each worker learns the share of that class by itself, and the errors of all workers would add up in the rare
    /// features.
    init(rows: Int, workers: Int, given: Int? = nil, startsShort: Bool = false) {
        self.startsShort = startsShort && given == nil
        // A cache line can take about 3 million merges a second. With a period below N / 2 rows, workers would queue
        // for it.
        let againstQueueing = min(workers / 2, rows / (Self.fewestRounds * workers))
        let forWantedRounds = min(Self.mostRows, rows / (Self.wantedRounds * workers))
        let usual = max(MergePeriod.fewestRows, againstQueueing, forWantedRounds)
        firstRows = given ?? usual
        // Assuming a shorter period would leave more features shared, and workers would queue for their cache lines.
        // Assuming a longer one would copy more features, and damping would slow these down.
        typicalRows = max(64, 3 * workers / 4, usual)
        isFixed = given != nil
    }

    /// The largest N that can make `wantedRounds` rounds on M `rows` without queueing: M / (wantedRounds N) = N / 2.
    static func mostWorkers(rows: Int) -> Int { Int((2 * Double(rows) / Double(wantedRounds)).squareRoot()) }

    /// The period when the step size has fallen to `share` of the first one.
    func rows(atShareOfFirstStep share: Double) -> Int {
        let hasFallen = share < 1
        return hasFallen && !isFixed ? Int(Double(firstRows) * min(Self.mostGrowth, 1 / share)) : firstRows
    }

    /// The longest period of a worker that has trained on `rows` rows so far. Only `startsShort` sets a limit.
    func mostRows(after rows: Int) -> Int { startsShort ? max(2, rows / 2) : .max }
}
