// Decides how often workers merge their copies of the frequent features. Any thread may use these plain values.

/// The rows that a worker trains on between two merges.
///
/// A round is the time in which each of the N workers merges once. Merges are damped, so a round moves the most frequent features only part of
/// the way. The loss therefore depends on the number of rounds while steps are long, and the period shrinks with N.
struct FrequentPeriod: Equatable {
    /// The rounds in the first epoch. With fewer, the damping raises the final loss noticeably.
    private static let wantedRounds = 32
    /// The rounds in the first epoch, even if workers then queue for the common copy.
    private static let fewestRounds = 8
    /// Longer periods save no more time.
    private static let mostRows = 1_024
    /// The factor by which the period may grow as the step size falls.
    private static let mostGrowth = 4.0

    /// The period at the first step size.
    let firstRows: Int
    /// The period that decides which features are frequent.
    let typicalRows: Int
    private let isFixed: Bool
    private let startsShort: Bool

    /// The period of N `workers` with M `rows` in all. `given` replaces it.
    ///
    /// With `startsShort`, the first periods are short. That is for data with a dominant class: until its first merges,
    /// each worker learns the share of that class by itself, and the rare features would get the errors of all workers.
    init(rows: Int, workers: Int, given: Int? = nil, startsShort: Bool = false) {
        self.startsShort = startsShort && given == nil
        // A cache line passes through about 3 million merges a second. Below N / 2 rows, that limits the speed.
        let unqueued = min(workers / 2, rows / (Self.fewestRounds * workers))
        let usual = max(MergePeriod.fewestRows, unqueued, min(Self.mostRows, rows / (Self.wantedRounds * workers)))
        firstRows = given ?? usual
        // With a shorter one, N workers queue for the cache lines of rare features. With a longer one, more features are damped.
        typicalRows = max(64, 3 * workers / 4, usual)
        isFixed = given != nil
    }

    /// The most workers that have the wanted rounds on M `rows` without queueing.
    static func mostWorkers(rows: Int) -> Int { Int((2 * Double(rows) / Double(wantedRounds)).squareRoot()) }

    /// The period when the step size has fallen to `share` of the first one.
    func rows(atShareOfFirstStep share: Double) -> Int {
        isFixed || !(share < 1) ? firstRows : Int(Double(firstRows) * min(Self.mostGrowth, 1 / share))
    }

    /// The longest period of a worker that has trained on `rows` rows so far.
    func mostRows(after rows: Int) -> Int { startsShort ? max(2, rows / 2) : .max }
}
