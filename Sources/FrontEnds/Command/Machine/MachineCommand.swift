// `relaxed machine` shows the cores and memory nodes of a machine, and where a run would place its workers. Runs on the
// main thread.

import ArgumentParser
import Benchmarks
import CommandOptions
import Measurement
import Planning
import Platform
import Reporting

struct MachineCommand: VerbCommand {
    static let verb = Verb.machine
    static let configuration = described(
        "Show cores, NUMA nodes and caches, and where a run would place its workers.",
        more: """
            It starts the workers, and asks the kernel on which CPU each one runs and on which node its memory lies. \
            `relaxed report` draws the record of --measure-latency as a matrix.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let policy = try given.placementPolicy()
        let output = try OutputPlan(given)
        if given.maxSeconds != nil && given.measureLatency == nil {
            throw InputError(at: .maxSeconds, "needs \(Options.tools.measureLatency)")
        }
        // --machine-root describes another machine by its files. No workers can start there to verify the placement.
        let machineRoot = given.machineRoot
        let topology = try machineRoot.map { try Topology(machineRoot: $0) } ?? Topology.ofThisMachine()
        let placement = try Placement(policy, workers: given.workerCount(), on: topology)
        let evidence = machineRoot == nil ? try PlacementEvidence.gather(for: placement) : nil
        let latency =
            given.measureLatency == nil
            ? nil : try CoreLatencies(measuring: placement, mostSeconds: given.maxSeconds ?? .infinity)

        let record = MachineRecord(topology: topology, placement: placement, evidence: evidence, latency: latency)
        output.note(record.notices)
        output.show(
            latency.map { $0.text + "\n" + topology.lastCacheLine }
                ?? topology.text(isDescribed: machineRoot != nil) + "\n" + placement.text(evidence: evidence))
        try output.writeJSON(record)
    }
}

/// The machine and the placement, with all their keys in one JSON object.
private struct MachineRecord: Encodable {
    let topology: Topology
    let placement: Placement
    /// For each rank, its CPU and memory node as the kernel reports them; nil for a machine described by files.
    let evidence: [PlacementEvidence]?
    let latency: CoreLatencies?

    var notices: [String] { topology.notices + placement.notices }

    func encode(to encoder: any Encoder) throws {
        try topology.encode(to: encoder)
        try placement.encode(to: encoder)
        // The CPU of a rank is null if the rank is not pinned. This `notices` key overwrites the one that the topology
        // and the placement wrote.
        let extraKeys: JSONObject = [
            "placement": placement.workers.map(\.cpu), "verified": evidence, "notices": notices, "latency": latency,
        ]
        try extraKeys.encode(to: encoder)
    }
}
