// Defines what defaults may know about the machine, also for a sweep that began on another. Any thread may use it.

internal import Measurement
internal import Messaging
internal import Platform
internal import Reporting

/// What the defaults of an experiment are chosen for.
struct DefaultsBasis {
    let cores: Int
    /// Whether the defaults are those of version 0.3: a worker for each core on every clock, and no plain command.
    var isVersion03 = false

    /// Whether finished runs show that version 0.4 began their sweep. Its default training kept weight decay as it was
    /// given, and continued a saved model without a pilot.
    static func wereMadeByVersion04(_ stored: [RunRecord]) -> Bool {
        let automatic = stored.filter { $0.defaults?.hasAutomaticAlgorithm == true && $0.status != .interrupted }
        let keptDecay =
            automatic.contains { $0.exchange?.weightDecay ?? 0 > 0 } && automatic.allSatisfy { $0.exchange != nil }
        let hadNoPilot = automatic.contains { run in
            let setsStep = [Setting.stepSize.name, "tune"].contains { run.settings.options?[$0] != nil }
            return run.modelIn != nil && run.pilot == nil && !setsStep
        }
        return automatic.allSatisfy { $0.modelIn == nil || $0.pilot == nil } && (keptDecay || hadNoPilot)
    }

    /// The bases that the runs of a record can have had, the most likely first. `cpus` is from the record's header.
    static func candidates(for stored: [RunRecord], cpus: Int?, purpose: RunPurpose, on machine: Topology)
        -> [DefaultsBasis]
    {
        let (own, possible) = (machine.defaultWorkerCount, 1...65_536)
        guard stored.contains(where: { $0.defaults == nil }) else {
            return [
                DefaultsBasis(cores: stored.compactMap { $0.defaults?.cores }.first(where: possible.contains) ?? own)
            ]
        }
        // These records do not name the usable cores. The largest default N shows them, unless the sweep ended before it.
        struct Choice: Codable { let cores: Int }
        let largest = stored.filter { purpose == .staleness || $0.settings.options?[Setting.workers.name] == nil }
            .compactMap {
                ($0.figures["workerChoice"] as Choice?)?.cores ?? $0.identity?[.workers].flatMap { Int($0) }
            }.max()
        let mayBeIncomplete =
            purpose == .staleness && largest?.nonzeroBitCount == 1 && Set(stored.map(\.variantName)).count == 1
        let guesses = [
            mayBeIncomplete ? nil : largest, cpus == machine.onlineCPUs.count ? own : nil, cpus, cpus.map { $0 / 2 },
            largest,
            own,
        ]
        return guesses.compactMap(\.self).filter(possible.contains).map { DefaultsBasis(cores: $0, isVersion03: true) }
    }
}
