import ArgumentParser
import CommandOptions
import Foundation
import Testing

@testable import Command

/// Tests what the verbs' options have in common: groups, units of times, suggestions.
struct OptionsTests {
    private struct Simulation: Decodable { let makespan: Double }

    private struct Run: Decodable {
        struct Exchange: Decodable {
            let computeSeconds, latencySeconds, secondsPerMegabyte: Double
            let codecTime: String
        }
        struct Settings: Decodable { let maxSeconds: Double }
        let exchange: Exchange
        let settings: Settings
    }

    private let workspace = try! Workspace()

    @Test(arguments: Verb.allCases)
    func `the help of every verb fits 80 columns, and says if it leaves options out`(verb: Verb) throws {
        let words = verb.rawValue.split(separator: " ").map(String.init)
        let command = try #require(Relaxed.type(of: words))
        let help = Relaxed.helpMessage(for: command, columns: 80).withSections
        let whole = Relaxed.helpMessage(for: command, includeHidden: true, columns: 80).withSections
        #expect(help.contains("--help-hidden") == (help != whole))
        let lines = help.split(separator: "\n", omittingEmptySubsequences: false)
        #expect(lines.contains { $0.contains("relaxed \(verb.rawValue)") })
        #expect(lines.allSatisfy { $0.count <= 80 })
    }

    @Test func `a time has a unit, or is in seconds`() throws {
        func makespan(_ latency: String, _ transfer: String) throws -> Double {
            let outcome = try workspace.relaxed(
                "simulate --pattern ring-allreduce --workers 2 --megabytes 1 --latency \(latency) "
                    + "--transfer-per-mb \(transfer) --json -")
            return try decode(Simulation.self, outcome.output).makespan
        }
        let seconds: Double = try makespan("0.25", "0.5")
        #expect(seconds == 2 * (0.25 + 0.25))
        for (latency, transfer) in [("250ms", "500000us"), ("0.25s", "5e8ns")] {
            #expect(try makespan(latency, transfer) == seconds)
        }
    }

    @Test func `times of a run have units, and the record has them in seconds`() throws {
        try workspace.write("data", sampleRows(40))
        let outcome = try workspace.relaxed(
            "train data --algorithm csgd --workers 2 --epochs 1 --clock virtual --compute 2ms --latency 50us "
                + "--transfer-per-mb 3ms --codec-time 7us --max-seconds 2min --json -")
        let run: Run = try decode(outcome.output)
        #expect(run.exchange.computeSeconds == 2e-3 && run.exchange.latencySeconds == 50e-6)
        #expect(run.exchange.secondsPerMegabyte == 3e-3 && Double(run.exchange.codecTime) == 7e-6)
        #expect(run.settings.maxSeconds == 120)
    }

    @Test(arguments: [
        ("train data --algorithm csgd --clock virtual --latency 5x", "--latency: found \"5x\""),
        ("train data --algorithm csgd --clock virtual --transfer-per-mb -1ms", "--transfer-per-mb: found \"-1ms\""),
        ("train data --algorithm csgd --clock virtual --compute soon", "--compute: found \"soon\""),
        ("train data --max-seconds 2hours", "--max-seconds: found \"2hours\""),
        ("staleness data --max-seconds 1.5.", "--max-seconds: found \"1.5.\""),
        ("train data --algorithm csgd --clock virtual --codec-time 5x", "or the cost of one megabyte: a time"),
        ("train data --algorithm csgd --clock virtual --codec-time mesured", "did you mean measured?"),
        ("simulate --pattern asgd --workers 2 --megabytes 1 --compute nan", "--compute: found \"nan\""),
        ("bench collectives --clock virtual --workers 2 --compute 1sec", "--compute: found \"1sec\""),
    ])
    func `a time that is none is refused in one line`(line: String, fragment: String) throws {
        try workspace.write("data", sampleRows(10))
        try expectRefusal(line, in: workspace, [fragment])
    }

    @Test(arguments: [
        ("--batch-size 1.5", "--batch-size: found \"1.5\", expected a whole number such as 64, 100k or 25M"),
        ("--workers 1.5", "--workers: found \"1.5\", expected a whole number such as"),
        ("--epochs x", "--epochs: found \"x\", expected a whole number"),
        ("--seed=-1", "--seed: found \"-1\", expected a whole number from 0"),
        (
            "--seed 99999999999999999999",
            "--seed: found \"99999999999999999999\", expected a whole number from 0 to 18446744073709551615"
        ),
    ])
    func `a number that is none is refused with what was expected`(option: String, line: String) throws {
        try workspace.write("data", sampleRows(10))
        try expectRefusal("train data \(option)", in: workspace, [line])
    }

    @Test(arguments: [
        ("trian", "relaxed: found \"trian\"", "train"), ("bench codec", "relaxed bench: found \"codec\"", "codecs"),
        ("data inof data", "relaxed data: found \"inof\"", "info"),
        ("train data --algoritm sgd", "--algoritm", "'--algorithm'"),
        ("train data --algorithm sdg", "--algorithm", "sgd"),
        ("train data --objective hing", "--objective", "hinge"), ("train data --order shufled", "--order", "shuffled"),
        ("train data --train-loss edns", "--train-loss", "ends"),
        ("train data --gradient-norm nevr", "--gradient-norm", "never"),
        ("train data --staleness exat", "--staleness", "exact"),
        ("train data --placement scater", "--placement", "scatter"),
        ("train data --algorithm csgd --clock virtul", "--clock", "virtual"),
        ("train data --algorithm csgd --clock virtual --ports piplined", "--ports", "pipelined"),
        ("train data --algorithm csgd --clock virtual --straggler lognoraml:1", "--straggler", "lognormal"),
        ("train data --algorithm csgd --clock virtual --straggler trce:f", "--straggler", "trace"),
        ("train data --algorithm delayed-sgd:law=contsant:3", "--algorithm", "constant"),
        ("train data --algorithm delayed-sgd:lwa=constant:3", "--algorithm", "law"),
        ("train data --algorithm backup-wokers", "--algorithm", "backup-workers"),
        ("train data --algorithm gradient-coding:tolerat=1", "--algorithm", "tolerate"),
        ("train data --algorithm csgd --codec quantise:bits=4", "--codec", "quantize"),
        ("train data --algorithm csgd --collective multiserver", "--collective", "multi-server"),
        ("train data --format libsv", "--format", "libsvm"),
        ("train data.csv --label price --standardise by-knd --algorithm csgd", "--standardise", "by-kind"),
        ("train data.csv --label price --hidden 3 --activation rellu --algorithm csgd", "--activation", "relu"),
        ("train data.csv --label price --objective sqared --algorithm csgd", "--objective", "squared"),
        ("train data.csv --header yse", "--header", "yes"), ("predict model data --write label", "--write", "labels"),
        ("simulate --pattern ring-alreduce --workers 2 --megabytes 1", "--pattern", "ring-allreduce"),
        ("bench collectives --algorithm ring-allreduse", "--algorithm", "ring-allreduce"),
        ("bench collectives --clock virtaul", "--clock", "virtual"),
        ("train --algorithm mb-SGD", "--algorithm", "minibatch-sgd"),
        ("algorithms mb-sgd", "relaxed algorithms", "minibatch-sgd"),
        ("bench mailboxes --mailbox windw", "--mailbox", "window"),
        ("bench codecs --input normall", "normall", "normal"),
    ])
    func `a misspelt name is told the nearest one`(line: String, place: String, nearest: String) throws {
        try workspace.write("data", sampleRows(10))
        try workspace.write("data.csv", tableRows(10))
        try expectRefusal(line, in: workspace, ["error: ", place, "id you mean \(nearest)?"])
    }
}
