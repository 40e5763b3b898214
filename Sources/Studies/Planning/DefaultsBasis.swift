// Defines the inputs of the defaults, so that a sweep can be resumed on another machine.

internal import Measurement
internal import Messaging
internal import Platform
internal import Reporting

extension DefaultsVersion {
    /// The version whose defaults the `stored` runs have.
    init(of stored: [RunRecord], purpose: RunPurpose) {
        let names = Set(stored.map { $0.defaults?.version })
        // Version 0.3 recorded no defaults, and the next versions did not always name themselves.
        let isUnnamed = purpose == .staleness && names.contains(nil)
        let named = Release.allCases.first { names.contains($0.rawValue) } ?? (isUnnamed ? .v06 : nil)
        self.init(stored.contains { $0.defaults == nil } ? .v03 : named)
        // Version 0.5 put its own name on the sweeps that it resumed, so only their runs show these two defaults.
        if Self.resembleVersion04(stored) {
            training.turnsDecayIntoPenalty = false
            training.pilotsSavedModels = false
        }
    }

    private static func resembleVersion04(_ stored: [RunRecord]) -> Bool {
        let automatic = stored.filter { $0.defaults?.hasAutomaticAlgorithm == true && $0.status != .interrupted }
        let keptDecay =
            automatic.contains { $0.exchange?.weightDecay ?? 0 > 0 } && automatic.allSatisfy { $0.exchange != nil }
        let hadNoPilot = automatic.contains { run in
            let setsStep = [Setting.stepSize.name, "tune"].contains { run.settings.options?[$0] != nil }
            return run.modelIn != nil && run.pilot == nil && !setsStep
        }
        return automatic.allSatisfy { $0.modelIn == nil || $0.pilot == nil } && (keptDecay || hadNoPilot)
    }
}

/// What the defaults of an experiment have taken from the machine.
struct DefaultsBasis {
    let cores: Int

    /// Returns the core counts from which the `stored` runs may have got their defaults, the most likely
    /// first. `cpus` is from the record's header.
    static func candidates(for stored: [RunRecord], cpus: Int?, purpose: RunPurpose, on machine: Topology)
        -> [DefaultsBasis]
    {
        let own = machine.defaultWorkerCount
        let possible = 1...65_536
        guard stored.contains(where: { $0.defaults == nil }) else {
            let defaults = stored.compactMap(\.defaults)
            let cores = defaults.compactMap(\.cores).first(where: possible.contains) ?? own
            return [DefaultsBasis(cores: cores)]
        }
        // Old records do not store the core count. The largest default worker count among their runs equals the core
        // count, unless the sweep was stopped early.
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
        return guesses.compactMap(\.self).filter(possible.contains).map { DefaultsBasis(cores: $0) }
    }
}
