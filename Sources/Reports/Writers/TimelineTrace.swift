// Writes timelines in Chrome's trace format, which Perfetto and chrome://tracing open.

package import SwitchModel

extension Timeline {
    /// Appends the trace. Each rank is a process, and each of its lanes is a thread. `name` returns the name of a rank.
    ///
    /// The key `ph` gives an event's type: `M` is metadata, `X` a slice, and `s` and `f` the two ends of an arrow.
    package func addChromeTrace(to json: inout GrowingText, rank name: (Int) -> String) {
        json += "{\"displayTimeUnit\": \"ns\", "
        if let activities {
            json += "\"otherData\": {\"coveredSeconds\": " + NumberText.exact(activities.coveredSeconds)
            json += ", \"runSeconds\": " + NumberText.exact(activities.seconds) + "}, "
        }
        json += "\"traceEvents\": ["
        var isFirst = true
        func add(_ fields: String) {
            json += (isFirst ? "\n{" : ",\n{") + fields + "}"
            isFirst = false
        }
        func elapsedNanoseconds(_ seconds: Double) -> Double { ((seconds - begin) * 1e9).rounded() }
        func microseconds(_ nanoseconds: Double) -> String { NumberText.exact(nanoseconds / 1e3) }

        for lane in TimelineLanes(of: self).lanes where !lane.segments.isEmpty {
            // Numbers start at 1, because Perfetto takes process 0 and thread 0 for the idle task of Linux.
            let process = lane.rank + 1
            let thread: (number: Int, name: String) =
                switch lane.place {
                case .send: (1, "send port")
                case .receive: (2, "receive port")
                case .processor: (3, "work")
                case .stages: (4, "stages")
                }
            let ids = "\"pid\": \(process), \"tid\": \(thread.number)"
            add("\"ph\": \"M\", \"name\": \"process_name\", \(ids), \"args\": {\"name\": \"\(name(lane.rank))\"}")
            add("\"ph\": \"M\", \"name\": \"process_sort_index\", \(ids), \"args\": {\"sort_index\": \(process)}")
            add("\"ph\": \"M\", \"name\": \"thread_name\", \(ids), \"args\": {\"name\": \"\(thread.name)\"}")
            for segment in lane.segments {
                let start = elapsedNanoseconds(segment.start)
                let duration = microseconds(elapsedNanoseconds(segment.end) - start)
                func addSlice(_ category: String, _ name: String, _ arguments: String) {
                    add(
                        "\"ph\": \"X\", \"cat\": \"\(category)\", \"name\": \"\(name)\", \(ids), "
                            + "\"ts\": \(microseconds(start)), \"dur\": \(duration), \"args\": {\(arguments)}")
                }
                if lane.place == .stages {
                    addSlice("stage", stages[segment.index].name, "")
                    continue
                }
                if segment.kind == .activity {
                    addSlice("work", spans[segment.index].activity.name, "")
                    continue
                }
                if lane.place == .processor {
                    let staleness = work[segment.index].staleness.map { "\"staleness\": \($0)" } ?? ""
                    addSlice("work", segment.kind.rawValue, staleness)
                    continue
                }
                let passage = passages[segment.index]
                let peer = lane.place == .send ? "to \(name(passage.to))" : "from \(name(passage.from))"
                addSlice(
                    segment.kind.rawValue, segment.kind == .transfer ? peer : "\(segment.kind.rawValue) \(peer)",
                    "\"message\": \(segment.index), \"megabytes\": \(NumberText.exact(passage.megabytes))")
                if segment.kind == .transfer {
                    // `"bp": "e"` binds the arrow's head to the enclosing slice.
                    let arrowEnd = lane.place == .send ? "\"ph\": \"s\"" : "\"ph\": \"f\", \"bp\": \"e\""
                    add(
                        "\(arrowEnd), \"cat\": \"message\", \"name\": \"message\", \"id\": \(segment.index), \(ids), "
                            + "\"ts\": \(microseconds(start))")
                }
            }
        }
        json += "\n]}\n"
    }
}
