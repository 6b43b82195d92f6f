package inventory

// Service is what a generation's clients got after its rollout had completed. It decides whether a rollback skips that generation.
type Service struct {
	Generation int64         `json:"generation"`
	Result     ServiceResult `json:"result"`
	// ErrorPercent is the share of the requests that failed, and Message has the evidence. Both are empty if it served well.
	ErrorPercent int    `json:"error_percent,omitempty"`
	Message      string `json:"message,omitempty"`
}

// ServiceResult is the type of a Service.
type ServiceResult string

// The results of a service.
const (
	ServedWell     ServiceResult = "good"   // at some time, whatever happened before or after
	ServedBadly    ServiceResult = "failed" // and never well
	ServedInOutage ServiceResult = "outage" // badly, like the good release that it replaced
)
