// Reads the options about time: the clock, the network and computation. Runs on the main thread.

import Collectives
import CommandOptions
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
        switch clockKind {
        case .native, .mpi: .native
        case .wall: .wall(try networkCost().placingServers(after: workers))
        case .virtual: .virtual(try networkCost().placingServers(after: workers))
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

    /// The modelled network. For a range of bandwidths such as 100Mbps-100Gbps, the networks at both ends.
    func networkCosts() throws(InputError) -> (first: NetworkCost, last: NetworkCost?) {
        let rates = (self.bandwidth ?? "").split(separator: "-", maxSplits: 1).map(String.init)
        guard rates.count == 2 else { return (try networkCost(), nil) }
        return (
            try networkCost(secondsPerMegabyte: secondsPerMegabyte(rates[0])),
            try networkCost(secondsPerMegabyte: secondsPerMegabyte(rates[1]))
        )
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
    func ranksOfNetwork() throws(InputError) -> Int { try networkCost().links?.namedRanks.max().map { $0 + 1 } ?? 0 }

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
        let most = ClockOptions.longestSeconds / scale
        // A range begins with the slowest bandwidth.
        let rate = self.bandwidth.map { String($0.prefix { $0 != "-" }) }
        let links = try links().map { NetworkCost($0) }
        let uniform = try secondsPerMegabyte(rate)
        guard links?.slowest.secondsPerMegabyte ?? uniform > most else { return }
        let size = scale == 1 ? "" : " for a model of this size"
        // The error message rounds the limit. The factors 0.99 and 1.01 make sure that the printed value is accepted if
        // the user types it.
        if let transferPerMb = self.transferPerMb {
            throw InputError(
                at: "\(Options.clock.transferPerMb)", found: "\(transferPerMb) seconds",
                expected: "at most \(Quantity.number(0.99 * most, digits: 3)) seconds\(size)")
        }
        throw InputError(
            at: self.network ?? "\(Options.clock.bandwidth)",
            found: links.map { Quantity.bitRate($0.slowest.bitsPerSecond) } ?? "\"\(self.bandwidth ?? "")\"",
            expected: "at least \(Quantity.bitRate(1.01 * 8e6 / most))\(size)")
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
        options.codecTime = try codingTime() ?? CodecTime.none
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
