import Foundation
import Testing

/// `--optimizer`, `outer=` and lengths in steps on the command line.
@Suite struct OptimizerCommandTests {
    private let workspace: Workspace
    private let train = "train data --clock virtual --compute 1ms --workers 3 --batch-size 4"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(120))
    }

    @Test func `diloco, asgd and their baseline have the same length in one command`() throws {
        let runs = try workspace.runs(
            "\(train) --algorithm gradient-aggregation,diloco:period=4,asgd --optimizer adamw:beta2=0.95 --steps 24 "
                + "--weight-decay 0.1 --warm-up-steps 4 --evaluate-every 8 --step-size 0.01*cosine")
        #expect(runs.count == 3)
        for run in runs {
            #expect(run["samples"] == 288 && run["steps"] == 24 && (run.json["points"] as? [Any])?.count == 4)
            #expect(run.text("optimizer") == "adamw:beta2=0.95" && run.text("settings.stepSize") == "0.01*cosine")
        }
    }

    @Test(arguments: [
        (
            "diloco:optimizer=adamw:beta1=0.8,beta2=0.9,momentum=0.5",
            "diloco:momentum=0.5 --optimizer adamw:beta1=0.8,beta2=0.9"
        ),
        (
            "fedavg:outer=adam,optimizer=adam:beta1=0.8,beta2=0.9",
            "fedavg:outer=adam --optimizer adam:beta1=0.8,beta2=0.9"
        ),
        ("fedavg:outer=adam,optimizer=adam,beta2=0.9", "fedavg:outer=adam:beta2=0.9 --optimizer adam"),
        ("diloco:outer=adamw:beta1=0.8,weight-decay=0.5", "diloco:outer=adamw:weight-decay=0.5,beta1=0.8"),
        ("diloco:outer=adamw,weight-decay=0.5", "diloco:outer=adamw --weight-decay 0.5"),
        ("asgd:optimizer=nesterov:momentum=0.5", "asgd --momentum 0.5 --nesterov"),
        ("dsgd --optimizer momentum --momentum 0", "dsgd"),
    ]) func `after a colon, settings belong to the optimizer`(a: String, b: String) throws {
        let losses = try [a, b].map {
            try workspace.runs("\(train) --steps 16 --algorithm \($0)")[0]
                .lastPoint["loss"] as? Double
        }
        #expect(losses[0] != nil && losses[0] == losses[1])
    }

    @Test func `the default training on sparse rows applies weight decay as the L2 penalty`() throws {
        let plain = "train data --workers 1 --epochs 2 --step-size 0.1"
        let penalised = try workspace.runs("\(plain) --l2 0.5")[0]
        for words in ["--weight-decay 0.5", "--weight-decay 0.25 --l2 0.25"] {
            let run = try workspace.runs("\(plain) \(words)")[0]
            #expect(run.text("settings.algorithm") == "hogwild" && run["settings.l2"] == 0.5)
            #expect(run.lastPoint["loss"] as? Double == penalised.lastPoint["loss"] as? Double)
        }
    }

    @Test(arguments: ["--momentum 0.5", "--algorithm gradient-aggregation"])
    func `other trainings keep their weight decay`(words: String) throws {
        let run = try workspace.runs("train data --workers 1 --epochs 1 --step-size 0.1 --weight-decay 0.5 \(words)")[0]
        #expect(run.text("settings.algorithm") == "gradient-aggregation" && run["settings.l2"] == 0.0)
    }

    @Test func `weight decay with adam is called an L2 term`() throws {
        for (words, isSaid) in [("dsgd --optimizer adam", true), ("adam", true), ("dsgd --optimizer adamw", false)] {
            let run = try workspace.relaxed("\(train) --steps 4 --weight-decay 0.1 --algorithm \(words)")
            #expect(run.code == 0 && run.output.contains("is an L2 term") == isSaid, "\(words)")
        }
    }

    @Test(arguments: [
        ("--optimizer adagrad", true), ("--optimizer adam:lazy=yes", true), ("--optimizer adam", false),
        ("--optimizer sgd", true), ("--momentum 0.5", false), ("--clip-gradient 1", false),
    ]) func `hogwild is the default only for steps that skip zeros`(words: String, isHogwild: Bool) throws {
        let run = try workspace.runs("train data --workers 1 --step-size 0.01 \(words)")[0]
        #expect(run.text("settings.algorithm") == (isHogwild ? "hogwild" : "gradient-aggregation"))
    }

    @Test(arguments: [
        ("train", "adagrad", ["hogwild"]), ("train", "adam", ["gradient-aggregation"]),
        ("staleness --repeats 0", "adagrad", ["asgd", "hogwild"]), ("staleness --repeats 0", "adam", ["asgd"]),
    ]) func `plain SGD gets the algorithms of its rival in a sweep`(verb: String, rival: String, names: [String]) throws
    {
        let runs = try workspace.runs(
            "\(verb) data --workers 1 --epochs 1 --step-size 0.01 --sweep optimizer=sgd,\(rival)")
        let found: [String?] = runs.map { $0.text("settings.algorithm") }
        #expect(found == names + names)
    }

    @Test(arguments: [("adagrad", "0.7"), ("adam:lazy=yes", "0.3")])
    func `the default training lets Adagrad's step size fall more slowly`(optimizer: String, decay: String) throws {
        let run = try workspace.runs("train data --workers 1 --epochs 5 --optimizer \(optimizer)")[0]
        let stepSize: String? = run.text("settings.stepSize")
        #expect(stepSize?.hasSuffix("*\(decay)^epoch") == true)
    }

    @Test(arguments: [
        "--steps 4 --epochs 2", "--steps 4 --rounds 2 --algorithm diloco", "--warm-up-steps 4 --warm-up 1",
        "--evaluate-every 4 --evaluations-per-epoch 1", "--optimizer lamb", "--optimizer adamw:beta=1",
        "--optimizer adamw --momentum 0.5", "--steps 4 --algorithm cyclades", "--step-size 0.1*cosine --algorithm sgd",
        "--optimizer adagrad:initial-sum=-1", "--optimizer adam:lazy=yes --weight-decay 0.1",
        "--algorithm hogwild:state=own", "--algorithm hogwild:state=all --momentum 0.5",
        "--algorithm hogwild:layout=per-core --optimizer adagrad",
        "--algorithm hogwild:layout=frequent --optimizer adam",
        "--algorithm hogwild:layout=frequent --optimizer adagrad --batch-size 2",
        "--algorithm hogwild:layout=frequent --optimizer adagrad --clip-gradient 1",
        "--algorithm hogwild:layout=frequent --optimizer adagrad --sparse --hidden 4",
    ]) func `unusable options get one line`(words: String) throws {
        let run = try workspace.relaxed("train data \(words)")
        #expect(run.code == 2 && run.errorLines.count == 1 && run.output.isEmpty)
    }
}
