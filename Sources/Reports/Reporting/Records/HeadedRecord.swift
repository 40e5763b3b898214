// Adds the environment and the elapsed time to a record.

internal import FoundationEssentials
internal import Glibc
internal import Platform

/// A record and its environment as one JSON object, which has the keys of both.
public struct HeadedRecord<Body: Encodable>: Encodable {
    let environment: RunEnvironment
    let body: Body

    /// `body` must encode as an object that has no key in common with `environment` and `ProcessTimes`.
    public init(environment: RunEnvironment, body: Body) {
        self.environment = environment
        self.body = body
    }

    public func encode(to encoder: any Encoder) throws {
        try environment.encode(to: encoder)
        // A record without a start time is meant to be byte-for-byte reproducible, so it gets no durations either.
        if environment.startedAt != nil { try ProcessTimes().encode(to: encoder) }
        try body.encode(to: encoder)
    }
}

extension HeadedRecord: Sendable where Body: Sendable {}

/// The time that this process has taken from its start until `init`.
package struct ProcessTimes: Encodable, Sendable {
    /// Real time, with an error of up to 10 ms, because the kernel stores the start time in ticks. Nil if the kernel
    /// does not report it.
    let processSeconds: Double?
    /// Processor time of all threads, in user and kernel mode.
    let processorSeconds: Double
    /// The real time of each stage of the command that this thread runs. Nil if it has fewer than two stages.
    let stageSeconds: [String: Double]?

    init() {
        processSeconds = Self.secondsSinceStart()
        var usage = rusage()
        unsafe getrusage(RUSAGE_SELF.rawValue, &usage)
        func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) * 1e-6 }
        processorSeconds = seconds(usage.ru_utime) + seconds(usage.ru_stime)
        let stages = (StageClock.current?.seconds ?? []).map { ($0.stage.rawValue, $0.seconds) }
        stageSeconds = stages.count > 1 ? Dictionary(uniqueKeysWithValues: stages) : nil
    }

    private static func secondsSinceStart() -> Double? {
        // The process name, in parentheses, can contain spaces. The start time is the 20th field after it, in ticks
        // since boot.
        let text = (try? String(contentsOfFile: "/proc/self/stat", encoding: .utf8)) ?? ""
        let fields = text.split(separator: ")").last?.split(separator: " ") ?? []
        guard fields.count > 19, let ticks = Double(fields[19]) else { return nil }
        var now = timespec()
        guard unsafe clock_gettime(CLOCK_BOOTTIME, &now) == 0 else { return nil }
        return max(0, Double(now.tv_sec) + Double(now.tv_nsec) * 1e-9 - ticks / Double(sysconf(Int32(_SC_CLK_TCK))))
    }
}
