// Compares one timed column of a benchmark with its plain loop.

import BenchSupport

/// The benchmark's time over the loop's, for both orders of the contestants.
struct Agreement {
    /// The times of three runs that followed each other.
    struct Round {
        let forward: Times
        let plain: Times
        let reversed: Times
    }

    let name: String
    let bytes: Int
    let plainSeconds: Double
    let forward: Double
    let reversed: Double

    /// Throws if a run lacks the column. There must be at least one round.
    init(of name: String, bytes: Int, in rounds: [Round]) throws {
        func seconds(_ run: (Round) -> Times) throws -> [Double] {
            try rounds.map { round in
                guard let seconds = run(round)[name] else { throw WrongResult("the benchmark has no time for \(name)") }
                return seconds
            }
        }
        let plain = try seconds(\.plain)
        self.name = name
        self.bytes = bytes
        plainSeconds = median(plain)
        forward = median(zip(try seconds(\.forward), plain).map(/))
        reversed = median(zip(try seconds(\.reversed), plain).map(/))
    }

    func holds(within tolerance: Double) -> Bool { [forward, reversed].allSatisfy { abs($0 - 1) <= tolerance } }
}

func median(_ values: [Double]) -> Double { values.sorted()[values.count / 2] }
