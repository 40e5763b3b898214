// `relaxed simulate` sends messages through the switch model in virtual time. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Planning
import Platform
import Reporting
import SwitchModel

struct SimulateCommand: VerbCommand {
    static let verb = Verb.simulate
    static let configuration = described(
        "Simulate messages on the modelled network, and show when each one travels.",
        usage: "--pattern NAME --workers N --megabytes S [OPTIONS]", "--events FILE [OPTIONS]",
        more: """
            Nothing is trained. The network is the switch model of the book's section 1.3. The makespan is the total time: for \
            parameter-server, until all workers have the final model; for asgd, from the first pull to the last push.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let cost = try given.networkCost()
        let output = try OutputPlan(given, inputs: [given.events])
        if let name = given.pattern, let exchange = try CompoundExchange.named(name, given, over: cost) {
            try simulate(exchange, name: name, over: cost, output)
        } else if let pattern = given.pattern {
            try simulate(pattern: pattern, over: cost, output)
        } else if let events = given.events {
            try simulate(events: events, over: cost, output)
        } else {
            throw InputError(at: "relaxed simulate", "needs \(Options.tools.pattern) or \(Options.tools.events)")
        }
    }

    private var compression: Double { given.compression ?? 1 }

    private func simulate(pattern name: String, over cost: NetworkCost, _ output: OutputPlan) throws {
        let tools = Options.tools
        guard let pattern = Pattern(rawValue: name) else {
            throw InputError(
                at: "\(tools.pattern)", unknown: name,
                expected: Pattern.allCases.map(\.rawValue) + CompoundExchange.names)
        }
        guard let workers = try given.workerCount(in: 1...EventFile.maximumRanks), let megabytes = given.megabytes
        else {
            throw InputError(at: "\(tools.pattern)", "needs \(Options.run.workers) and \(tools.megabytes)")
        }
        let cost = cost.placingServers(after: workers)
        try refuseOptions(notFor: pattern)
        let computes = Self.computingPatterns.contains(pattern)
        let computeSeconds = given.compute ?? 0
        let updates = given.updates ?? workers

        if pattern == .parameterServer {
            try require(
                updates.isMultiple(of: workers), "\(tools.updates)", updates,
                "a multiple of \(Options.run.workers) \(workers)")
        }

        let sentMegabytes = megabytes / compression
        let loads = pattern == .asgd ? try serverLoads(megabytes: sentMegabytes) : nil
        let servers = loads?.megabytes.count ?? (computes ? 1 : 0)
        output.note(cost.notes(workers: workers, servers: servers))
        // An update takes one message to each server, and one back.
        let count = computes ? servers * (2 * updates) : pattern.messageCount(workers: workers, updates: updates)
        let storesMessages = try checkAndChooseStoring(messages: count)
        func timeline(_ programs: some RankPrograms) -> Timeline {
            run(programs, messages: count, over: cost, storesMessages: storesMessages, output)
        }
        let simulated =
            if let loads {
                timeline(loads.programs(workers: workers, updates: updates) { _, _ in computeSeconds })
            } else if pattern == .parameterServer {
                timeline(
                    ServerIterations(
                        workers: workers, megabytes: sentMegabytes, iterations: updates / workers,
                        computeSeconds: computeSeconds))
            } else { timeline(PatternPrograms(pattern, workers: workers, megabytes: sentMegabytes)) }
        let uniform =
            loads.map {
                $0.closedForm(workers: workers, over: cost, updates: updates, computeSeconds: computeSeconds)
            }
            ?? pattern.closedForm(
                workers: workers, megabytes: sentMegabytes, over: cost, updates: updates, computeSeconds: computeSeconds
            )
        // The closed forms hold only if all links are equal.
        let closed = cost.links == nil ? uniform : nil
        let record: JSONObject = [
            "pattern": pattern, "workers": workers, "megabytes": megabytes, "predicted": closed?.seconds,
            "formula": closed?.formula, "computeSeconds": computes ? computeSeconds : nil,
            "updates": computes ? updates : nil,
        ]
        let title = "\(name), \(Quantity.plural(workers, "worker")), \(Quantity.plain(megabytes)) MB"
        try drawMachines(of: simulated, title: title, workers: workers)
        try write(simulated, record, closed, output, title: title, storesMessages: storesMessages) {
            $0 >= workers ? "server \($0)" : "rank \($0)"
        }
    }

    /// The patterns in which workers compute gradients for parameter servers.
    private static let computingPatterns: [Pattern] = [.asgd, .parameterServer]

    /// Throws if an option is given that only other patterns use.
    private func refuseOptions(notFor pattern: Pattern) throws(InputError) {
        let tools = Options.tools
        let patternsByOption: [(OptionFacts, [Pattern])] = [
            (Options.clock.compute.facts, Self.computingPatterns), (tools.updates.facts, Self.computingPatterns),
            (tools.servers.facts, [.asgd]), (tools.pipelined.facts, [.asgd]),
        ]
        for (option, patterns) in patternsByOption where given.has(option) && !patterns.contains(pattern) {
            let names = patterns.map(\.rawValue).listed("and")
            throw InputError(
                at: option.description,
                "cannot be combined with \(tools.pattern) \(pattern.rawValue); it is for \(names)")
        }
    }

    private func simulate(_ exchange: CompoundExchange, name: String, over cost: NetworkCost, _ output: OutputPlan)
        throws
    {
        let storesMessages = try checkAndChooseStoring(messages: exchange.messageCount)
        let programs = exchange.programs()
        let simulated = run(
            programs, messages: exchange.messageCount, over: cost, storesMessages: storesMessages, output)
        let (json, remarks) = exchange.findings()
        let record = json.merging([
            "pattern": name, "workers": exchange.workers, "predicted": exchange.closed?.seconds,
            "formula": exchange.closed?.formula,
        ])
        let title = "\(name), \(exchange.workers) workers, \(exchange.size)"
        try drawMachines(of: simulated, title: title, workers: exchange.workers)
        let closed = exchange.closed
        try write(simulated, record, closed, output, title: title, remarks: remarks, storesMessages: storesMessages) {
            $0 >= exchange.workers ? "server \($0)" : "rank \($0)"
        }
    }

    /// Whether the individual messages are stored. Throws if there are too many to simulate or to store.
    private func checkAndChooseStoring(messages count: Int) throws(InputError) -> Bool {
        try require(
            count <= Self.mostMessages, "simulate", "\(count) messages",
            "at most \(Quantity.grouped(Self.mostMessages))")
        let storesMessages = given.summary == nil && (writesMessages || count <= Self.mostInText)
        if storesMessages { try requireMemory(messages: count) }
        return storesMessages
    }

    private func run(
        _ programs: some RankPrograms, messages count: Int, over cost: NetworkCost, storesMessages: Bool,
        _ output: OutputPlan
    ) -> Timeline {
        var progress = ProgressLine(isQuiet: output.isQuiet)
        return Timeline(running: programs, cost: cost, keepingPassages: storesMessages) { messages in
            progress.update(.init(label: "messages", fraction: Double(messages) / Double(count)))
        }
    }

    /// The sizes of the servers' chunks for asgd, and how many gradients a worker may have in flight.
    private func serverLoads(megabytes: Double) throws(InputError) -> ServerLoads {
        let pipelined = given.pipelined ?? 1
        guard let servers = given.servers else { return ServerLoads(megabytes: [megabytes], pipelined: pipelined) }
        let numbers = servers.split(separator: ":", omittingEmptySubsequences: false).map { Int($0) }
        // One number is a count of equal servers. Several numbers are the relative sizes of their chunks.
        let isCount = numbers.count == 1
        let mostServers = 1_024
        let allowed = 1...(isCount ? mostServers : 1_000_000)
        // A part that is not a number counts as 0, which is not allowed.
        let areValid = numbers.allSatisfy { allowed.contains($0 ?? 0) }
        guard areValid, numbers.count <= mostServers else {
            throw InputError(
                at: "\(Options.tools.servers)", found: "\"\(servers)\"", expected: "1 to 1024, or sizes such as 4:2:1:1"
            )
        }
        let sizes = isCount ? Array(repeating: 1, count: numbers[0]!) : numbers.map { $0! }
        let totalSize = Double(sizes.reduce(0, +))
        return ServerLoads(megabytes: sizes.map { megabytes * Double($0) / totalSize }, pipelined: pipelined)
    }

    private func simulate(events path: String, over cost: NetworkCost, _ output: OutputPlan) throws {
        var postings = try EventFile.read(path).compressed(by: compression)
        // If the file has large times, such as Unix times, count from its first message to keep their precision.
        let origin = postings.origin
        if origin > 0 { postings = postings.counted(from: origin) }
        try requireMemory(messages: postings.count)
        let ranks = postings.rankCount
        var timeline = Timeline(of: postings, ranks: ranks, cost: cost)
        timeline.origin = origin
        let title = Quantity.plural(postings.count, "event") + (origin > 0 ? ", times since \(origin) s" : "")
        try drawMachines(of: timeline, title: title, workers: ranks)
        try write(timeline, [:], nil, output, title: title, storesMessages: true) { "rank \($0)" }
    }

    /// Writes the figure of --figure, if there is one.
    private func drawMachines(of timeline: Timeline, title: String, workers: Int) throws {
        guard let path = try given.file(ofFigure: "machines") else { return }
        guard let file = FigureFile(named: path), file.format != nil else {
            throw InputError(
                at: "\(Options.output.out)", found: path, expected: "a name that ends in .svg, .pdf or .png")
        }
        try file.write(svg: timeline.machinesSVG(title: title, workers: workers))
    }

    /// The largest number of messages that can be simulated. This many already take minutes.
    static let mostMessages = 1_000_000_000

    /// The largest number of messages for which a timeline is printed. With more, it would be unreadable.
    private static let mostInText = 100_000
    /// The number of ranks whose ports fit on a screen.
    private static let shownRanks = 7

    /// Throws if the messages do not fit into memory. Otherwise the process would crash or be killed by the kernel.
    private func requireMemory(messages: Int) throws(InputError) {
        // Growing and sorting the array takes up to three times the size of the messages. A drawing has up to four
        // segments per message, of about 40 bytes each.
        let drawingBytes = given.svg != nil || given.trace != nil ? 3 * 4 * 40 : 0
        let bytes = 3 * MemoryLayout<Passage>.stride + drawingBytes
        guard let available = availableMemoryBytes(), messages > available / bytes else { return }
        throw InputError(
            at: "simulate", found: "\(messages) messages, which take about \((messages * bytes) >> 20) MiB of memory",
            expected: "at most \(available >> 20) MiB, the free memory"
                + (given.pattern == nil ? "" : ", or \(Options.tools.summary), which does not store messages"))
    }

    /// Whether a file needs the individual messages.
    private var writesMessages: Bool { [given.json, given.svg, given.trace, given.figure].contains { $0 != nil } }

    /// Prints the results and writes the files. `record` has the JSON keys that only patterns have, and `closed` is the
    /// closed form of the makespan.
    private func write(
        _ timeline: Timeline, _ record: JSONObject, _ closed: ClosedForm?, _ output: OutputPlan, title: String,
        remarks: String = "", storesMessages: Bool, rank name: (Int) -> String
    ) throws {
        guard timeline.makespan.isFinite else {
            throw InputError(at: "simulate", found: "times beyond 1e308 seconds", expected: "smaller messages or times")
        }
        let text = lines(on: timeline, closed, title: title)
        output.show((output.isDetailed ? text : text.wrapped()) + remarks)
        if storesMessages, given.summary == nil, timeline.messageCount <= Self.mostInText {
            // Leave room on the screen for the remarks.
            let maximumRanks = remarks.isEmpty ? Self.shownRanks : Self.shownRanks / 2
            let lanes =
                output.isDetailed
                ? timeline.lanes(rank: name)
                : timeline.lanes(width: Terminal.shortWidth, maximumRanks: maximumRanks, rank: name)
            output.show("\n" + lanes)
            let mostMessagesInTable = output.isDetailed ? 40 : 8
            if (1...mostMessagesInTable).contains(timeline.messageCount) { output.show("\n" + timeline.table()) }
        }
        let head = title + ": makespan " + Quantity.plain(timeline.makespan) + " s"
        try output.write(timeline, title: head, rank: name)
        guard let json = given.json.map(console.file) else { return }
        let shared: JSONObject = [
            "latencySeconds": timeline.cost.latencySeconds, "secondsPerMegabyte": timeline.cost.secondsPerMegabyte,
            "ports": timeline.cost.ports, "compression": compression, "ranks": timeline.ranks,
            "messages": timeline.messageCount, "makespan": timeline.makespan, "links": timeline.cost.links?.lines,
        ]
        // The record has no date, so that the same arguments give the same bytes.
        let environment = console.environment(seed: nil, isReproducible: true)
        let all = HeadedRecord(environment: environment, body: shared.merging(record))
        if given.summary != nil {
            try JSONOutput.write(all, to: json)
        } else {
            try timeline.writeJSON(head: all, to: json)
        }
    }

    /// The lines above the timeline, each with a newline at its end.
    private func lines(on timeline: Timeline, _ closed: ClosedForm?, title: String) -> String {
        let cost = timeline.cost
        let messages = timeline.messageCount
        let uniform =
            "t_latency \(Quantity.seconds(cost.latencySeconds)), t_transfer \(Quantity.seconds(cost.secondsPerMegabyte)) per MB"
        return title + (compression == 1 ? "" : " compressed \(Quantity.plain(compression)) times")
            + "; \(cost.links == nil ? uniform : cost.summary), ports \(cost.ports.rawValue)\n"
            + "makespan \(Quantity.plain(timeline.makespan, digits: 10)) s, "
            + "\(Quantity.grouped(messages)) \(messages == 1 ? "message" : "messages")\n"
            + (closed.map { "closed form \(Quantity.plain($0.seconds, digits: 10)) s = \($0.formula)\n" } ?? "")
    }

    private func require(
        _ condition: Bool, _ option: String, _ found: some CustomStringConvertible, _ expected: String
    ) throws(InputError) {
        if !condition { throw InputError(at: option, found: "\(found)", expected: expected) }
    }
}
