import CRelaxed
import Foundation
import TestSupport
import Testing
import Training

@Suite struct JobTests {
    private static let small = "train --workers=4 --batch-size=4 --epochs=2"
    private static let virtual = "\(small) \(Client.virtual)"

    @Test func `gradient aggregation steps along the mean of the host's gradients`() throws {
        let client = try Client("\(Self.virtual) --step-size=0.25")
        #expect(client.finish() == 0)
        var x = [Float](repeating: 0, count: Client.width)
        for step in 0..<4 {
            let asked = client.requests.filter { $0.facts.rank >= 0 && $0.facts.step == step }
            #expect(asked.map(\.facts.rank).sorted() == [0, 1, 2, 3])
            let rows = asked.flatMap(\.rows)
            for i in x.indices { x[i] -= 0.25 * rows.reduce(0) { $0 + x[i] - Client.target(i, row: $1) } / 16 }
        }
        #expect(zip(x, try client.parameters()).allSatisfy { abs($0 - $1) < 1e-6 })
        #expect(try client.record()["status"] as? String == "completed")
        let (progress, output) = (client.progress, try client.text(RELAXED_OUTPUT))
        #expect(progress.fraction == 1 && progress.runs == 1 && progress.threads == 0)
        #expect(output.hasPrefix("train  32 rows\nmodel  own model: 4 parameters\n") && !output.contains("R2"))
        #expect(try client.text(RELAXED_NOTES).withoutNoteOnNUMA == "")
    }

    @Test(arguments: Algorithm.builtIn.map { $0.facts.name })
    func `an algorithm gives the same bits twice, or names one that works`(name: String) throws {
        let sendsMessages = !["gd", "sgd", "hogwild", "buckwild", "cyclades", "coordinate-descent", "saga"].contains(
            name)
        let line =
            "train --algorithm=\(name) --epochs=2 \(sendsMessages ? "--workers=4 " + Client.virtual : "--workers=1")"
        let (first, second) = (try Client(line), try Client(line))
        if first.finish() != 0 {
            return #expect(!sendsMessages && name != "hogwild" && lastError.contains("asgd:atomic=no"), "\(lastError)")
        }
        #expect(second.finish() == 0)
        #expect(try first.parameters() == second.parameters() && first.parameters() != [0, 0, 0, 0])
        #expect(first.requests.map(\.facts.step) == second.requests.map(\.facts.step))
    }

    @Test func `svrg asks twice for a minibatch, with the same step`() throws {
        let client = try Client("\(Self.virtual) --algorithm=svrg --seed=7 --step-size=auto")
        #expect(client.finish() == 0)
        let own = client.requests.filter { $0.facts.rank == 2 }
        #expect(
            own.prefix(4).map(\.facts.step) == [0, 0, 1, 1] && own[0].rows == own[1].rows && own[0].facts.seed == 7)
    }

    @Test func `a large minibatch becomes several requests with the same result`() throws {
        let line = "\(Self.virtual) --partition=sorted --gradient-norm=ends"
        let (whole, split) = (try Client(line), try Client(line) { $0.max_rows = 3 })
        #expect(whole.finish() == 0 && split.finish() == 0)
        #expect(split.requests.map(\.rows.count).max() == 3 && whole.requests.map(\.rows.count).max() == Client.rows)
        for (a, b) in try zip(whole.parameters(), split.parameters()) { #expect(abs(a - b) < 1e-6) }
        #expect(split.requests.filter { $0.facts.rank == 3 }.flatMap(\.rows).allSatisfy { $0 % 2 == 1 })
        // At 0 the gradient is -(i + 1) 33 / 64.
        let start = try #require((split.record()["points"] as? [[String: Any]])?.first)
        let (found, expected) = (try #require(start["gradientNormSquared"] as? Double), Double(30 * 33 * 33) / 4_096)
        #expect(abs(found - expected) < 1e-5)
    }

    @Test func `test figures appear in the record under their names`() throws {
        let client = try Client("\(Self.virtual) --train-loss=every") { $0.test_row_count = 9 }
        client.figures = ["accuracy": 0.25, "auc": 0.75, "r2": -2, "f1": 0.5, "empty": .nan]
        #expect(client.finish() == 0)
        let point = try #require((client.record()["points"] as? [[String: Any]])?.last)
        #expect(["accuracy", "auc", "r2"].map { point[$0] as? Double } == [0.25, 0.75, -2])
        #expect(point["figures"] as? [String: Double] == ["f1": 0.5])
        let (test, train) = (try #require(point["loss"] as? Double), try #require(point["trainLoss"] as? Double))
        #expect(abs(test - train - 100) < 1e-9)
    }

    @Test func `each run of a sweep has its own parameters, and the serial of its requests`() throws {
        let client = try Client("\(Self.virtual) --sweep=momentum=0,0.5 --seeds=2 --tune=step-size")
        #expect(client.finish() == 0 && client.progress.runs == 4)
        #expect(Set(try (0..<4).map(client.parameters)).count == 4)
        for run in Int64(0)..<4 {
            let serial = try client.facts(run).serial
            let seeds = client.requests.filter { $0.facts.serial == serial && $0.facts.rank >= 0 }.map(\.facts.seed)
            #expect(seeds == Array(repeating: UInt64(1 + run % 2), count: 16))
        }
        #expect(try (object(client.text(RELAXED_RECORDS))["runs"] as? [Any])?.count == 4)
    }

    @Test func `staleness asks for a thread for each worker of its largest run`() throws {
        let client = try Client("staleness --workers=1,3 --epochs=1")
        let first = try #require(client.next(rank: RELAXED_NO_RANK))
        #expect(client.progress.threads == 3)
        client.answer(first)
        #expect(client.finish() == 0)
        #expect(try (client.record(1)["settings"] as? [String: Any])?["workers"] as? Int == 3)
        #expect(try client.text(RELAXED_OUTPUT).contains("Staleness tau"))
        let algorithms = try [1, 3, 5].map {
            try (client.record($0)["settings"] as? [String: Any])?["algorithm"] as? String
        }
        #expect(algorithms == ["asgd", "hogwild", "ad-psgd"])
    }

    @Test func `the automatic step size is the problem's, or a guess with a note`() throws {
        let known = try Client(Self.virtual) { $0.step_size = 0.5 }
        let unknown = try Client("\(Self.virtual) --step-size=auto")
        for (client, size) in [(known, "0.5"), (unknown, "0.1")] {
            #expect(client.finish() == 0)
            #expect(try (client.record()["settings"] as? [String: Any])?["stepSize"] as? String == size)
            #expect(try client.text(RELAXED_NOTES).contains("guess") == (client === unknown))
        }
    }

    @Test func `a step size that staleness has lowered calls its curvature assumed`() throws {
        let client = try Client("\(Self.virtual) --algorithm=asgd --batch-size=1 --step-size=auto")
        #expect(client.finish() == 0)
        #expect(try client.text(RELAXED_OUTPUT).contains("assumed"))
    }

    @Test(arguments: [Float.nan, -.nan, -.infinity]) func `a gradient that is not finite diverges`(value: Float) throws
    {
        let client = try Client("\(Self.virtual) --step-size=0.1")
        let request = try client.firstGradient()
        for i in 0..<Client.width { request.gradient[i] = i == 3 ? value : 0 }
        #expect(relaxed_reply_gradient(client.job, request.id) == 0 && client.finish() == 0)
        #expect(try client.record()["status"] as? String == "diverged")
    }

    @Test func `built-in models keep their parameters, also when they run side by side`() throws {
        let folder = try Scratch()
        let data = try folder.file("rows", String(repeating: "1 1:1 2:0.5\n-1 2:1 3:1\n", count: 30))
        let line = "train \(data) --algorithm=dsgd --workers=2 --epochs=1 \(Client.virtual) --step-size="
        let (both, second) = (
            try Client(line + "0.1,0.2 --jobs=2", hasProblem: false), try Client(line + "0.2", hasProblem: false)
        )
        #expect(both.finish() == 0 && second.finish() == 0 && both.requests.isEmpty)
        #expect(try both.parameters(1) == second.parameters() && both.parameters(0) != second.parameters())

        let records = try folder.file("runs.json", both.text(RELAXED_RECORDS))
        let report = try Client("report \(records) --figure=loss-epochs --out=\(folder["loss.csv"])", hasProblem: false)
        #expect(report.finish() == 0, "\(lastError)")
        #expect(try folder.text("loss.csv").contains("dsgd"))
    }

    // MARK: Ending

    @Test(arguments: [
        "\(virtual) --tune=step-size", "\(small) --algorithm=dsgd", "\(small) --clock=wall --compute=1000s",
        "\(small) --algorithm=asgd --clock=wall --compute=1000s", "\(small) --clock=wall",
    ])
    func `a cancelled job ends once the host has given back its request`(line: String) throws {
        let client = try Client(line)
        let request = try client.firstGradient()
        #expect(relaxed_job_cancel(client.job) == 0 && client.next() == nil)
        #expect(relaxed_job_wait(client.job, 0.01) == RELAXED_TIMEOUT.code)
        client.answer(request)
        #expect(relaxed_job_wait(client.job, .infinity) == RELAXED_CANCELLED.code && client.progress.runs == 0)
    }

    @Test func `runs that were finished before a cancel can be read`() throws {
        let client = try Client("\(Self.virtual) --seeds=3 --step-size=0.1")
        while let request = client.next() {
            if request.serial == 2 { relaxed_job_cancel(client.job) }
            client.answer(request)
        }
        #expect(client.finish() == RELAXED_CANCELLED.code && client.progress.runs == 1)
        #expect(try client.record()["status"] as? String == "completed")
    }

    @Test func `only the thread that has a request can close the job without a reply`() throws {
        let client = try Client(Self.virtual)
        let (job, request) = (client.job, try client.firstGradient())
        var hold: UInt64 = 0
        #expect(relaxed_hold(job, request.id, &hold) == 0 && hold != 0)
        let done = DispatchSemaphore(value: 0)
        nonisolated(unsafe) var result: Int32 = 0
        Thread.detachNewThread {
            result = relaxed_job_close(job)
            done.signal()
        }
        done.wait()
        #expect(result == RELAXED_BUSY.code)
        request.gradient[0] = 5
        #expect(relaxed_job_close(job) == 0 && relaxed_job_close(job) == RELAXED_BAD_HANDLE.code)
        // Memory that `relaxed_hold` holds is still usable after the job is closed.
        request.gradient[1] = 7
        #expect(request.gradient[1] == 7 && request.x[0] == 0)
        #expect(relaxed_release(hold) == 0 && relaxed_release(hold) == RELAXED_BAD_HANDLE.code)
    }

    // MARK: Refusals

    @Test(arguments: [
        ("--l2=1", "--l2 is for the built-in"), ("--sweep=hidden=1,2", "--hidden is for the built-in"),
        ("--model-out=x", "--model-out is for"), ("--hold-out=5", "--hold-out is for"), ("--jobs=2", "--jobs is for"),
        ("--step-size=theory", "--step-size theory is for"), ("--clock=mpi", "--clock mpi is only"),
        ("--json=-", "--json: found \"-\""), ("--json=x --resume", "--resume is only"), ("x.csv", "the data: found"),
        ("--early-stop=1", "--early-stop needs a problem"), ("--target-accuracy=0.5", "--target-accuracy needs"),
        ("--batch-size=1e9", "--batch-size: found"), ("--partition=column:a", "--partition needs"),
        ("--epochs=many", "--epochs: found"), ("--save=1", "Unknown option '--save'. Did you mean --model-out"),
    ])
    func `an option that cannot be used is refused by name`(words: String, start: String) throws {
        let client = try Client("train --workers=2 \(words)")
        #expect(client.finish() == RELAXED_INVALID.code && lastError.hasPrefix(start), "\(lastError)")
    }

    @Test func `a problem with an unusable field is refused by its name`() {
        let nan = UnsafeMutablePointer<Float>.allocate(capacity: Client.rows)
        nan.initialize(repeating: .nan, count: Client.rows)
        defer { nan.deallocate() }
        let changes: [(String, (inout relaxed_problem) -> Void)] = [
            ("size", { $0.size = 8 }), ("x0", { $0.x0 = nil }), ("x0[0]", { $0.x0 = UnsafePointer(nan) }),
            ("parameter_count", { $0.parameter_count = 0 }), ("parameter_count", { $0.parameter_count = .max }),
            ("row_count", { $0.row_count = -1 }), ("test_row_count", { $0.test_row_count = .min }),
            ("labels[0]", { $0.labels = UnsafePointer(nan) }), ("layer_sizes", { $0.layer_count = 1 }),
            ("layer_sizes", { $0.layer_sizes = nil }), ("layer_count", { $0.layer_count = .max }),
            ("max_rows", { $0.max_rows = -1 }), ("step_size", { $0.step_size = .nan }),
        ]
        for (name, change) in changes {
            var job: relaxed_job = 1
            #expect(Client.start("train", &job, change: change) == RELAXED_INVALID.code && job == 0)
            #expect(lastError.hasPrefix(name), "\(lastError)")
        }
    }

    @Test func `wrong replies and arguments are refused, and the run continues`() throws {
        let client = try Client(Self.virtual)
        let job = client.job
        let invalid = RELAXED_INVALID.code
        let loss = try #require(client.next())
        var request = relaxed_request()
        var hold = UInt64(1)
        var length = 0
        var floats = [Float](repeating: 0, count: 5)
        #expect(relaxed_next_request(job, Int32(RELAXED_ANY_RANK), 0, &request) == RELAXED_TIMEOUT.code)
        #expect(relaxed_hold(job, loss.id, &hold) == 0 && hold == 0)
        let results = [
            relaxed_reply_gradient(job, loss.id), client.reply(loss.id, ["f1": 1]),
            client.reply(loss.id + 1, ["loss": 1]),
            client.reply(loss.id, ["loss": 1, "accuracy": 97]), relaxed_reply_figures(job, loss.id, 1, nil, nil),
            relaxed_next_request(job, -3, 0, &request), relaxed_next_request(job, 0, .nan, &request),
            relaxed_next_request(job, 0, 0, nil), relaxed_job_wait(job, -1), relaxed_job_progress(job, nil),
            relaxed_job_text(job, 5, nil, 0, &length), relaxed_job_text(job, 0, nil, 9, &length),
            relaxed_run_parameters(job, 0, &floats, 4), relaxed_job_start(1, nil, nil, &hold),
        ]
        #expect(results == Array(repeating: invalid, count: results.count))
        client.answer(loss)
        #expect(client.reply(loss.id, ["loss": 1]) == invalid && client.finish() == 0)
        #expect(
            relaxed_run_parameters(job, 0, &floats, 5) == invalid
                && relaxed_run_parameters(job, 1, &floats, 4) == invalid)
        for handle in [0, 1, .max] as [UInt64] { #expect(relaxed_job_cancel(handle) == RELAXED_BAD_HANDLE.code) }
        #expect(relaxed_codec_reset(job) == RELAXED_BAD_HANDLE.code)
        #expect(try Client("survey", hasProblem: false).finish() == invalid)
    }

    @Test func `the description has the declarations of the options`() throws {
        let options = try #require(object(copiedText(relaxed_describe))["options"] as? [[String: Any]])
        func option(_ name: String) -> [String: Any] { options.first { $0["name"] as? String == name } ?? [:] }
        #expect((option("model-out")["soughtAs"] as? [String])?.contains("save") == true)
        #expect(option("nesterov")["value"] is NSNull && option("sweep")["repeats"] as? Bool == true)
        #expect(["l2", "epochs"].map { option($0)["forOwnProblem"] as? Bool } == [false, true])
        #expect((option("model-out")["help"] as? [String: String])?.keys.sorted() == ["train"])
        #expect(option("resume").isEmpty && option("clock")["choices"] as? [String] != [])

        var (short, length) = ([CChar](repeating: 1, count: 3), 0)
        #expect(relaxed_describe(&short, 2, &length) == 0 && short == [0x7B, 0, 1] && length > 1_000)
    }
}
