import CommandOptions
import Datasets
import Planning
import Platform
import Testing
import Training

@testable import Command

/// Tests which options a plan refuses before anything is read or written.
struct RefusedOptionsTests {
    private func refusal(_ texts: [String: String], data: String? = "data") -> String? {
        do {
            _ = try VariantRequest(GivenOptions(texts, for: .train), data: data)
            return nil
        } catch { return "\(error)" }
    }

    @Test func `an option that an algorithm cannot use is refused with both names`() {
        var refusals = 0
        for use in AlgorithmOption.allCases where use != .faults {
            let option = Options.named(use.setting.name)!
            #expect(AlgorithmOption(rawValue: option.name) == use)
            for facts in Algorithm.builtIn.map({ $0.facts }) where !facts.canUse(use.setting) {
                var texts = [option.name: option.example, "algorithm": facts.name]
                if use == .clock { texts[option.name] = "virtual" }
                if use == .nesterov { texts["momentum"] = facts.options.contains(.momentum) ? "0.9" : nil }
                guard let line = refusal(texts) else {
                    Issue.record("\(option) was taken by \(facts.name)")
                    continue
                }
                refusals += 1
                #expect(line.contains("\(option)") || use == .nesterov, "\(line)")
                #expect(line.contains(facts.name) || line.contains("needs"), "\(line)")
            }
        }
        #expect(refusals > 200)
    }

    @Test func `no refusal speaks of an algorithm that nobody typed`() {
        #expect(
            refusal(["workers": "16", "bandwidth": "10Gbps"]) == "--bandwidth needs --clock virtual or --clock wall")
        #expect(refusal(["workers": "16", "bandwidth": "10Gbps", "clock": "virtual"]) == nil)
        #expect(refusal(["momentum": "0.9"]) == nil)
        let line = refusal(["codec": "sign"]) ?? ""
        #expect(line.hasPrefix("--codec needs --algorithm model-aggregation, signed-momentum, csgd, ec-sgd"), "\(line)")
    }

    @Test func `the default algorithm can use the options that are given`() throws {
        func chosen(_ texts: [String: String], _ isDense: Bool) throws -> [String] {
            try VariantRequest(GivenOptions(texts, for: .train), data: "data").algorithms.running(
                on: isDense ? .dense : .sparse
            )
            .map(\.name)
        }
        #expect(try chosen([:], false) == ["hogwild"] && chosen([:], true) == ["gradient-aggregation"])
        #expect(try chosen(["clock": "virtual"], false) == ["gradient-aggregation"])
        #expect(try chosen(["step-size": "0.1"], false) == ["hogwild"])
    }

    @Test func `an option of another verb is refused with the verbs that have it`() {
        for verb in Verb.allCases {
            let words = verb.rawValue.split(separator: " ").map(String.init)
            for option in Options.all.map(\.facts) where !option.verbs.contains(verb) {
                let line = UnknownOption("Unknown option '\(option)'", in: words)?.answer ?? ""
                #expect(line.contains("'\(option)'"), "\(verb) \(option): \(line)")
            }
        }
    }

    @Test(arguments: [
        ("train --output x", "--json"), ("train --patience 3", "--early-stop"),
        ("bench codecs --compression x", "--codec"),
        ("topology --hidden 3", "relaxed topology; it is for train, staleness"),
        ("train --algorithm powersgd", "low-rank"),
        ("train --algorithm topk", "top-k"), ("train --algorithm ec-sgd --codec topk", "top-k"),
        ("train --algorithm ec-sgd --codec powersgd", "low-rank"),
    ]) func `a word from elsewhere is answered with the one that is meant`(line: String, answer: String) throws {
        let workspace = try Workspace()
        try expectRefusal(line, in: workspace, [answer])
    }
}
