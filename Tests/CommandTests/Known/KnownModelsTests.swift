import Testing

/// Each column and key of `topology`, `simulate`, `advise` and `theory` shows its own quantity.
@Suite struct KnownModelsTests {
    private let workspace: Workspace

    init() throws { workspace = try Workspace() }

    private func output(_ line: String) throws -> String { try workspace.relaxed(line).output }

    /// A message takes 7 ms. The eigenvalues of the ring are (1 + 2 cos(2 pi k / 6)) / 3.
    @Test func `graphs`() throws {
        let options = "--workers 6 --megabytes 3 --latency 1ms --transfer-per-mb 2ms"
        expectLines(
            try output("topology ring \(options) --json record"),
            [
                "period in rounds|1", "degree|2", "diameter|3", "rho|0.66667", "gap 1 - rho|0.33333",
                "smallest eigenvalue|-0.33333", "rounds to consensus (1e-6)|35",
                "effective neighbours (memory 0.99)|5.8990", "time of a round|14 ms",
                "time of a ring AllReduce|20.0 ms",
            ])
        try expectNumbers(
            workspace.text("record"),
            [
                "workers": 6, "period": 1, "degree": 2, "diameter": 3, "rho": 2 / 3, "gap": 1 / 3,
                "smallestEigenvalue": -1 / 3, "roundsToConsensus": 35, "effectiveNeighbours": 5.899, "megabytes": 3,
                "latencySeconds": 0.001, "secondsPerMegabyte": 0.002, "roundSeconds": 0.014, "allReduceSeconds": 0.02,
            ])
        expectLines(
            try output("topology \(options)"),
            ["graph|degree|rho|rounds to consensus|a round", "ring|2|0.66667|35|14 ms", "base|1|0|4|7 ms"])
        expectLines(
            try output("topology \(options) --details"),
            [
                "graph|period|degree|rho|gap|lambda_min|consensus (rounds)|effective neighbours|a round (ms)|"
                    + "AllReduce (ms)",
                "ring|1|2|0.66667|0.33333|-0.33333|35|5.8990|14.00|20.00",
                "one-peer-exponential|3|1|0.60047|0.39953|28|7.000|20.00",
            ])
    }

    private func simulateTwoMessages(_ options: String) throws -> Workspace.Outcome {
        try workspace.write(
            "events",
            #"[{"at": 5, "from": 1, "to": 2, "megabytes": 3}, {"at": 6, "from": 4, "to": 2, "megabytes": 7}]"#)
        return try workspace.relaxed("simulate --events events --latency 1.5 --transfer-per-mb 2 \(options)")
    }

    @Test func `a message that waits for a port`() throws {
        expectLines(
            try simulateTwoMessages("--json record").output,
            ["makespan 23 s, 2 messages", "from|to|size (MB)|posted (s)|start (s)|end (s)", "4|2|7|6|12.5|28"])
        try expectNumbers(
            workspace.text("record"),
            [
                "makespan": 23, "latencySeconds": 1.5, "secondsPerMegabyte": 2, "ranks": 5, "events.1.from": 4,
                "events.1.to": 2, "events.1.megabytes": 7, "events.1.at": 6, "events.1.start": 12.5, "events.1.end": 28,
            ])
    }

    @Test func `an axis that would end too early shows the whole timeline, with a note`() throws {
        #expect(try simulateTwoMessages("--svg whole --axis-end 28").errors == "")
        #expect(try simulateTwoMessages("--svg early --axis-end 20").errors.contains("its axis ends at 28 s"))
        #expect(try workspace.text("early") == workspace.text("whole"))
        #expect(try simulateTwoMessages("--axis-end 30").errors.contains("needs --svg"))
    }

    /// The model has 4 MB, which take 32 ms. Halving-doubling takes 6 + 56 ms.
    @Test(FewFlights()) func `advice for one network and for several`() throws {
        let line = "advise --parameters 1e6 --compute 10ms --latency 1ms --codec-time 2ms"
        let one = line + " --workers 8 --bandwidth 1Gbps --codec fp16:rounding=stochastic"
        expectLines(
            try output(one + " --json record"),
            ["algorithm, exchange|8 gradients|speed-up", "gradient-aggregation, halving-doubling|72 ms|1.00"])
        try expectNumbers(
            workspace.text("record"),
            [
                "workers": 8, "bitsPerSecond": 1e9, "asked.parameters": 1e6, "asked.computeSeconds": 0.01,
                "asked.latencySeconds": 0.001, "candidates.0.secondsPerIteration": 0.072,
                "candidates.0.bytesPerIteration": 56e6, "candidates.0.secondsPerGradient": 0.009,
                "candidates.0.speedUp": 1, "candidates.1.codingSecondsPerMegabyte": 0.002,
                "candidates.1.paysBelowBitsPerSecond": 1.75004e9, "candidates.3.paysAboveLatencySeconds": 0.00200003,
            ])
        expectLines(
            try output(one + " --details"),
            [
                "relaxation|algorithm|exchange|8 gradients|sent|speed-up|pays",
                "compression|csgd|fp16:rounding=stochastic on halving-doubling|60 ms|26.7 MiB|1.20|below 1.75 Gbps",
                "decentralization|dsgd:topology=ring|76 ms|61.0 MiB|0.947|above 2.00 ms",
            ])
        // diloco wins. It uses halving-doubling in every 32nd iteration.
        expectLines(
            try output(line + " --workers 8 --bandwidth 1Gbps-2Gbps --csv -").replacing(/(\.\d{7})\d+/) { "\($0.1)" },
            [
                "algorithm,bitsPerSecond,exactSeconds,exchange,relaxation,seconds,workers",
                #""diloco:period=32",1000000000,0.009,"halving-doubling","rare averages",0.0014921,8"#,
            ])
    }

    /// f'(x) = 2.5 x - 3.75. The rows' gradients have the variance 35/16 at 0, and 85/8 at the minimum.
    @Test func `the constants and bounds of a quadratic`() throws {
        try workspace.write("rows", "1 1:2\n2 1:2\n3 1:1\n6 1:1\n")
        let line =
            "theory rows --objective squared --no-intercept --workers 2 --batch-size 2 --compute 3ms --epochs 7 "
            + "--algorithm ec-sgd,asgd"
        expectLines(
            try output(line + " --json record"),
            [
                "L 2.500|sigma^2 2.188|f(x_1) - f* 2.812", "algorithm|theorem|step size|iterations|time|limited by",
                "ec-sgd|3.4.2|0.06987|9602|29.8 s|noise",
            ])
        expectLines(
            try output(line + " --details"),
            [
                "sigma^2|2.188|2.2e-06|10.62|1.1e-05",
                "algorithm|theorem|T|gamma (book)|gamma|bound|start|noise|codec|delay",
                "asgd|4.2.2|14|0.05366|0.04231|10.2|2.01|6.04|2.13",
                "algorithm|iterations (to epsilon)|limited by|queries|time/iteration|total time",
                "ec-sgd|9602|noise|38408|3.10 ms|29.8 s",
            ])
        let row: [String: Double] = [
            "iterations": 7, "stepSize": 0.0698709, "stepSizeAsPrinted": 0.0790519, "bound": 14.4971,
            "terms.start": 9.73653, "terms.noise": 4.7606, "iterationsToAccuracy": 9_602, "queriesToAccuracy": 38_408,
            "operationsToAccuracy": 153_632, "secondsPerIteration": 0.00310002, "secondsToAccuracy": 29.7664,
        ]
        try expectNumbers(
            workspace.text("record"),
            Dictionary(uniqueKeysWithValues: row.map { ("algorithms.0." + $0, $1) })
                .merging(["accuracy": 0.140625, "rows": 4, "epochs": 7, "computeSeconds": 0.003]) { $1 })
    }
}
