// Reads the options about time: the clock, the network and computation. Runs on the main thread.

import Collectives
import CommandOptions
import Glibc
import Messaging
import Planning
import Platform
import Reporting
import SwitchModel
import Training

extension GivenOptions {
    var clockKind: ClockKind { self.clock.flatMap(ClockKind.init) ?? .native }

    /// The clock for the fabric that connects N `workers` and their servers.
    func fabricClock(workers: Int) throws(InputError) -> FabricClock {
        clockKind.isModel ? fabricClock(workers: workers, over: try networkCost()) : .native
    }

    /// The same on one of several networks.
    func fabricClock(workers: Int, over cost: NetworkCost) -> FabricClock {
        switch clockKind {
        case .native, .mpi: .native
        case .wall: .wall(cost.placingServers(after: workers))
        case .virtual: .virtual(cost.placingServers(after: workers))
        }
    }

    /// The modelled network: latency, transfer time and behaviour of ports.
    func networkCost() throws(InputError) -> NetworkCost {
        if self.network == MeasuredNetwork.name {
            let link = try MeasuredNetwork.read()
            return try NetworkCost(
                latencySeconds: link.latencySeconds, secondsPerMegabyte: link.secondsPerMegabyte, ports: portSemantics)
        }
        if let links = try links() { return NetworkCost(links, ports: portSemantics) }
        try checkNetwork()
        return try networkCost(secondsPerMegabyte: secondsPerMegabyte(self.bandwidth))
    }

    /// The modelled networks, from the slowest to the fastest. `--bandwidth` may be a list, or a range `FIRST-LAST`.
    func networkCosts() throws(InputError) -> [NetworkCost] {
        guard hasSeveralBandwidths else { return [try networkCost()] }
        try checkNetwork()
        return try transferTimes().map { seconds throws(InputError) in try networkCost(secondsPerMegabyte: seconds) }
    }

    /// Whether --bandwidth is a list or a range. A leading hyphen does not make it a range.
    var hasSeveralBandwidths: Bool { (self.bandwidth ?? "").dropFirst().contains { ",-".contains($0) } }

    /// The seconds per megabyte of each bandwidth, the longest first. A range becomes a geometric sequence with at
    /// least three steps for each factor of 10.
    private func transferTimes() throws(InputError) -> [Double] {
        guard hasSeveralBandwidths, let text = self.bandwidth else { return [try secondsPerMegabyte(self.bandwidth)] }
        let isRange = !text.contains(",")
        let rates = text.split(
            separator: isRange ? "-" : ",", maxSplits: isRange ? 1 : .max, omittingEmptySubsequences: false)
        let times = try rates.map { rate throws(InputError) in try secondsPerMegabyte(String(rate.drop { $0 == " " })) }
        guard isRange else { return Set(times).sorted(by: >) }
        guard times[1] < times[0] else {
            throw InputError(
                at: "\(Options.clock.bandwidth)", found: text, expected: "the smaller rate first, as in 100Mbps-100Gbps"
            )
        }
        let decades = log10(times[0]) - log10(times[1])
        // Subtracting 1e-9 keeps a rounding error in `decades` from adding a step.
        let steps = max(1, (3 * decades - 1e-9).rounded(.up))
        return (0...Int(steps)).map { times[0] * pow(times[1] / times[0], Double($0) / steps) }
    }

    private func networkCost(secondsPerMegabyte: Double) throws(InputError) -> NetworkCost {
        try NetworkCost(
            latencySeconds: self.latency ?? 50e-6, secondsPerMegabyte: secondsPerMegabyte, ports: portSemantics)
    }

    private var portSemantics: PortSemantics { self.ports.flatMap(PortSemantics.init) ?? .occupied }

    /// The links of --network; nil without it.
    private func links() throws(InputError) -> NetworkLinks? {
        guard let path = self.network else { return nil }
        // Refuse standard input. It can be read only once, but each run reads the file.
        if path == "-" { throw InputError(at: "\(Options.clock.network)", "needs a file, not standard input") }
        return try NetworkLinks(reading: path == MeasuredNetwork.name ? MeasuredNetwork.path : path)
    }

    /// The highest rank that --network names, plus 1. It is 0 if no rank is named.
    func ranksOfNetwork() throws(InputError) -> Int {
        try networkCosts()[0].links?.namedRanks.max().map { $0 + 1 } ?? 0
    }

    /// The sizes of --gradient-megabytes and --model-megabytes; nil without them.
    var vectorSizes: Implementation.Sizes? {
        guard let gradient = self.gradientMegabytes, let model = self.modelMegabytes else { return nil }
        return Implementation.Sizes(gradient: gradient, model: model)
    }

    private func secondsPerMegabyte(_ rate: String?) throws(InputError) -> Double {
        if let seconds = self.transferPerMb { return seconds }
        return try Bandwidth(parsing: rate ?? "10Gbps", option: "\(Options.clock.bandwidth)").secondsPerMegabyte
    }

    /// Throws if transferring a megabyte takes longer than a modelled clock can count.
    ///
    /// `scale` is the largest factor by which a run will multiply the transfer time.
    func checkNetwork(scale: Double = 1) throws(InputError) {
        let longestAllowed = ClockOptions.longestSeconds / scale
        let links = try links().map { NetworkCost($0) }
        let uniform = try transferTimes().max() ?? 0
        let slowest = links?.slowest.secondsPerMegabyte ?? uniform
        guard slowest > longestAllowed else { return }
        let size = scale == 1 ? "" : " for a model of this size"
        // The error message rounds the limit. The factors 0.99 and 1.01 make sure that the printed value is accepted if
        // the user types it.
        if let transferPerMb = self.transferPerMb {
            throw InputError(
                at: "\(Options.clock.transferPerMb)", found: "\(transferPerMb) seconds",
                expected: "at most \(Quantity.number(0.99 * longestAllowed, digits: 3)) seconds\(size)")
        }
        let bitsPerMegabyte = 8e6
        throw InputError(
            at: self.network ?? "\(Options.clock.bandwidth)",
            found: links.map { Quantity.bitRate($0.slowest.bitsPerSecond) } ?? "\"\(self.bandwidth ?? "")\"",
            expected: "at least \(Quantity.bitRate(1.01 * bitsPerMegabyte / longestAllowed))\(size)")
    }

    /// The clock options of a run with N `workers`. `computing` is the number of workers that compute gradients: 1 for
    /// a serial algorithm, nil for all.
    func clockOptions(workers: Int, computing: Int?, seed: UInt64) throws(InputError) -> ClockOptions {
        var options = ClockOptions()
        options.kind = try fabricClock(workers: workers)
        options.processes = processes
        options.isStrict = true
        options.computeSeconds = self.compute
        options.fetchSeconds = self.fetchTime ?? 0
        options.updateSeconds = self.updateTime ?? 0
        options.straggler = try stragglers(workers: workers, computing: computing, seed: seed)
        if options.straggler.isTrace && self.compute != nil {
            throw InputError(
                at: "\(Options.clock.compute)",
                "cannot be combined with \(Options.clock.straggler) \(options.straggler.text), "
                    + "which sets the time of each computation")
        }
        options.codecTime = try codingTime() ?? .declared
        return options
    }

    func stragglers(workers: Int, computing: Int? = nil, seed: UInt64) throws(InputError) -> Straggler {
        try Straggler(
            parsing: self.straggler ?? "none", ranks: workers, computing: computing, seed: seed,
            option: "\(Options.clock.straggler)")
    }

    /// The value of --codec-time; nil without it.
    func codingTime() throws(InputError) -> CodecTime? {
        guard let codecTime = self.codecTime else { return nil }
        switch codecTime {
        case "none": return CodecTime.none
        case "measured": return .measured
        default:
            let place = "\(Options.clock.codecTime)"
            do throws(InputError) {
                return .perMegabyte(seconds: try TimeText.seconds(parsing: codecTime, at: place))
            } catch {
                let nearest = ["none", "measured"].nearest(to: codecTime).map { "; did you mean \($0)?" } ?? ""
                throw InputError(
                    at: place, found: error.found,
                    expected: "none, measured, or the cost of one megabyte: \(TimeText.forms)\(nearest)")
            }
        }
    }
}
