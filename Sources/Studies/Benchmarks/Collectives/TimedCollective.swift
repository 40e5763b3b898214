// Defines what a sweep needs from a collective. Each worker's thread has instances of its own.

import Collectives
import Messaging

/// One rank's part in a collective on a vector of one size. All ranks make the same calls.
protocol TimedCollective {
    /// Rewrites the vector, as the computation of a gradient would.
    func prepare(iteration: Int)
    /// Performs the collective, which began at `start`, and returns the time at which it ended.
    func perform(from start: Double, iteration: Int) throws -> Double
    /// Performs the collective once more, on a vector for which the result is known.
    func check() throws -> CollectiveCheck
    /// This rank's codecs and their counts; nil without a codec.
    var coded: CodedMessages? { get }
}

extension TimedCollective {
    var coded: CodedMessages? { nil }
}

/// The outcome of checking a collective's result on one rank.
struct CollectiveCheck {
    /// The number of wrong elements.
    var wrong: Int
    /// With a codec, |result - mean|^2 / |mean|^2.
    var relativeSquaredError: Double?
}
