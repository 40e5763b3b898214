// Declares options about time: the clock, the modelled network, and how long computations take.

import Platform

package final class ClockSection: OptionSection {
    package let title = "Clock and network"
    /// Verbs that can use a modelled network.
    private static let networked: Set<Verb> = [
        .train, .staleness, .theory, .advise, .simulate, .topology, .benchCollectives,
    ]
    /// Verbs that use real time by default. Their network options need `--clock virtual` or `--clock wall`.
    private static let clocked: Set<Verb> = [.train, .staleness, .benchCollectives]

    // Help texts that several verbs share.
    private static let severalBandwidths =
        "Bandwidth of each worker's port: one rate, a list such as 1Gbps,10Gbps, or a range such as 1Gbps-100Gbps. Default: 10Gbps."

    private static let paddedGradients =
        "Time for one minibatch gradient, such as 5ms. On the native clock, a busy loop pads each gradient to it."

    package let clock = choice(
        .clock, "clock", ["native", "wall", "virtual", "mpi"],
        """
        native (real time), wall (real time with modelled delays), virtual (modelled time) or mpi (processes of \
        mpirun). Default: native.
        """, clocked)

    package let ranksPerProcess = count(
        .ranksPerProcess, in: 1...65_536,
        "With --clock mpi: the workers and servers in each process. Default: 1.", clocked, OptionTraits(rare: true))

    package let latency = time(
        .latency, "Network latency, added to the transfer time of each message. Default: 50us.", networked,
        OptionTraits(help: [
            .train: "Latency of the modelled network. Default: 50us.",
            .benchCollectives: "Latency of each message, or a list such as 50us,5ms. Default: 50us.",
        ]))

    package let bandwidth = text(
        .bandwidth, "rate", "Bandwidth of each worker's port in the modelled network, such as 1GB/s. Default: 10Gbps.",
        networked, OptionTraits(help: [.advise: severalBandwidths, .benchCollectives: severalBandwidths]),
        example: "1Gbps")

    package let compute = time(
        .compute, "Time for one minibatch gradient on a modelled clock, such as 5ms.",
        [.train, .staleness, .theory, .advise, .simulate, .benchCollectives],
        OptionTraits(help: [.train: paddedGradients, .staleness: paddedGradients]))

    package let transferPerMb = time(
        .transferPerMb, "Time to transfer one megabyte (10^6 bytes), instead of --bandwidth.", networked,
        OptionTraits(rare: true))

    package let ports = choice(
        .ports, "kind", ["occupied", "pipelined"],
        """
        How long a message blocks its two ports: occupied (latency and transfer) or pipelined (transfer only). \
        Default: occupied.
        """, networked, OptionTraits(rare: true))

    package let straggler = text(
        .straggler, "model",
        """
        Which workers are slow, such as constant:0:10 (worker 0 takes 10 times as long) or, on a modelled clock, \
        lognormal:0.5.
        """,
        [.train, .staleness, .theory, .advise, .benchCollectives],
        OptionTraits(
            rareVerbs: [.staleness, .theory, .advise, .benchCollectives],
            help: [
                .train:
                    "Make workers slow, such as constant:0:10 (worker 0 takes 10 times as long) or, on a modelled clock, lognormal:0.5."
            ]),
        example: "lognormal:0.5")

    package let codecTime = text(
        .codecTime, "time",
        """
        Time to encode or decode on a modelled clock: none, measured, or a time per megabyte of floats, such as 1ms. \
        Default: the time that the codec declares, or none on the wall clock; for advise and bench: measured.
        """, [.train, .staleness, .advise, .benchCollectives], OptionTraits(rare: true), example: "1ms")

    package let asParameters = count(
        .asParameters, in: 1...1_000_000_000_000,
        "On a modelled clock, let messages take as long as if the model had this many parameters, such as 25M.",
        [.train, .staleness, .advise], OptionTraits(rare: true))

    package let network = file(
        .network,
        """
        Latency and bandwidth within and between groups of workers, or of single pairs. The file has lines such as \
        `group 0-7`, `within 50us 10Gbps`, `between 1ms 1Gbps`, `link 0 9 20ms 100Mbps`, `access 0-7 1Mbps 20Mbps` (up \
        and down) and `site 1Gbps` (shared by a group). Or `measured`: the network that \
        `bench collectives --clock mpi --fit` measured last.
        """, [.train, .staleness, .theory, .advise, .simulate, .benchCollectives],
        OptionTraits(
            rareVerbs: [.staleness, .theory, .advise, .benchCollectives],
            soughtAs: ["links", "groups", "uplink", "sites"],
            help: [
                .train:
                    "A file that describes links of unequal speed, with lines such as `group 0-7`, `within 50us 10Gbps` and `between 1ms 1Gbps`."
            ]))

    package let overlap = flag(
        .overlap, "Exchange each layer's gradient while the layers below it are still being computed.",
        [.train, .simulate], OptionTraits(rare: true))

    package let layerwise = flag(
        .layerwise, "Exchange the layers one by one as --overlap does, but only after the whole gradient is computed.",
        [.train, .simulate], OptionTraits(rare: true))

    package let layers = text(
        .layers, "widths",
        "Exchange the gradient of a perceptron with these widths, such as 784-1024-10, instead of --megabytes.",
        [.simulate], OptionTraits(rare: true), example: "784-1024-10")

    package let gradientMegabytes = number(
        .gradientMegabytes, "size",
        """
        Size of a gradient as it is sent. With --model-megabytes, it compares gradient-aggregation, \
        model-aggregation and global-replica.
        """, [.simulate, .advise, .theory], OptionTraits(rare: true), expected: "a size from 0 to 1e9"
    ) { (0...1e9).contains($0) }

    package let modelMegabytes = number(
        .modelMegabytes, "size", "Size of the model as it is sent; see --gradient-megabytes.",
        [.simulate, .advise, .theory], OptionTraits(rare: true), expected: "a size from 0 to 1e9"
    ) { (0...1e9).contains($0) }

    package let fetchTime = time(
        .fetchTime,
        "Time that each step takes on a modelled clock to fetch the model and a minibatch from memory. Default: 0.",
        [.train],
        OptionTraits(rare: true), in: 0...3_600)

    package let updateTime = time(
        .updateTime, "Time to update all parameters on a modelled clock. Default: 0.", [.train],
        OptionTraits(rare: true), in: 0...3_600)

    package var rules: [OptionRule] {
        let needModelledClock = [
            latency.facts, bandwidth.facts, transferPerMb.facts, ports.facts,
            codecTime.facts, asParameters.facts, network.facts, overlap.facts, fetchTime.facts, updateTime.facts,
        ]
        let tools = Options.tools
        let exchange = Options.exchange
        let exclusions: [(OptionFacts, [OptionFacts])] = [
            (network.facts, [latency.facts, bandwidth.facts, transferPerMb.facts]),
            (overlap.facts, [layerwise.facts, fetchTime.facts, updateTime.facts, Options.run.clipGradient.facts]),
            (layers.facts, [tools.megabytes.facts, tools.events.facts, gradientMegabytes.facts]),
            (
                gradientMegabytes.facts,
                [
                    tools.megabytes.facts, tools.events.facts, tools.parameters.facts, asParameters.facts,
                    straggler.facts, codecTime.facts, Options.run.algorithm.facts, exchange.collective.facts,
                    exchange.denseMessages.facts,
                ]
            ),
        ]
        let needs = [
            OptionRule(ranksPerProcess.facts, needs: clock.facts, of: ["mpi"]),
            gradientMegabytes.needs(modelMegabytes), modelMegabytes.needs(gradientMegabytes),
            OptionRule(gradientMegabytes.facts, excludes: exchange.codec.facts, verbs: [.advise]),
            OptionRule(overlap.facts, needs: layers.facts, verbs: [.simulate]),
            OptionRule(straggler.facts, needs: clock.facts, of: ["virtual", "wall"], verbs: [.benchCollectives]),
            OptionRule(compute.facts, needs: clock.facts, of: ["virtual", "wall"], verbs: [.benchCollectives]),
            OptionRule(layerwise.facts, needs: layers.facts, verbs: [.simulate]),
        ]
        let excluded = exclusions.flatMap { option, others in others.map { OptionRule(option, excludes: $0) } }
        let notWithMPI = [straggler.facts, compute.facts].map {
            OptionRule($0, excludes: clock.facts, of: ["mpi"], verbs: [.train, .staleness])
        }
        return [bandwidth.excludes(transferPerMb)] + notWithMPI + excluded + needs
            + needModelledClock.map {
                OptionRule($0, needs: clock.facts, of: ["virtual", "wall"], verbs: Self.clocked)
            }
    }

    /// Throws if `hogwild` gets a network. Call this before the rules, which would ask for a clock that it cannot have.
    func refuseNetworkForHogwild(_ given: GivenOptions, for verb: Verb) throws(InputError) {
        guard verb == .train || verb == .staleness else { return }
        // These characters separate algorithms from each other and from their settings.
        let names = given.text(of: Options.run.algorithm.facts)?.split { ",;:".contains($0) } ?? []
        let ofNetwork = [latency.facts, bandwidth.facts, transferPerMb.facts, network.facts]
        guard names.contains("hogwild"), let option = ofNetwork.first(where: given.has) else { return }
        throw InputError(
            at: option.description,
            "cannot delay hogwild, which sends no messages; use \(compute) for slow gradients, or "
                + "\(Options.run.algorithm) asgd:atomic=no \(clock) wall")
    }
}
