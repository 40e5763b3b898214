import Platform
import Testing

struct StageClockTests {
    private struct Refusal: Error {}

    /// A time that only the test moves.
    private final class Time {
        var nanoseconds: UInt64 = 7

        func pass(seconds: UInt64) { nanoseconds += seconds * 1_000_000_000 }
    }

    private let time = Time()

    private func clock() -> StageClock { StageClock { [time] in time.nanoseconds } }

    private func seconds(of clock: StageClock) -> [Stage: Double] { Dictionary(uniqueKeysWithValues: clock.seconds) }

    @Test func `each second belongs to the innermost stage`() {
        let clock = clock()
        clock.serve {
            time.pass(seconds: 1)
            Stage.preparing.time {
                time.pass(seconds: 2)
                Stage.reading.time { time.pass(seconds: 4) }
                time.pass(seconds: 8)
            }
            Stage.reading.time { time.pass(seconds: 16) }
            time.pass(seconds: 32)
        }
        #expect(seconds(of: clock) == [.other: 33, .preparing: 10, .reading: 20])
    }

    @Test(arguments: [Stage.pilot, .tuning, .choosingWorkers, .controls])
    func `trials do not count as training`(_ stage: Stage) {
        let clock = clock()
        clock.serve {
            stage.time {
                Stage.training.time { Stage.evaluating.time { time.pass(seconds: 1) } }
                time.pass(seconds: 2)
            }
            Stage.training.time { time.pass(seconds: 4) }
        }
        #expect(seconds(of: clock) == [.other: 0, stage: 3, .training: 4])
    }

    @Test func `a stage that throws has ended`() {
        let clock = clock()
        clock.serve {
            try? Stage.writing.time { () throws(Refusal) in
                time.pass(seconds: 1)
                throw Refusal()
            }
            time.pass(seconds: 2)
        }
        #expect(seconds(of: clock) == [.other: 2, .writing: 1])
    }

    @Test func `progress names the stage and the time since it began`() {
        let clock = clock()
        var seen: [StageClock.Progress?] = []
        clock.observer = { seen.append($0) }
        clock.serve {
            time.pass(seconds: 1)
            Stage.advance(to: 0.1)
            Stage.reading.time {
                time.pass(seconds: 2)
                Stage.advance(to: 0.25)
            }
        }
        #expect(seen == [nil, StageClock.Progress(stage: .reading, share: 0.25, seconds: 2), nil])
    }
}
