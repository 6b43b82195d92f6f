require "logger"
require "rails"
require "active_record/railtie"
require "active_job/railtie"
require "action_controller/railtie"
require "action_view/railtie"
require "action_cable/engine"
require "propshaft"
require "sidekiq"
require "sidekiq/rails"

$stdout.sync = true

module Shop
  # These are the production settings of a generated application, with host authorization turned on.
  class Application < Rails::Application
    config.load_defaults 7.2
    config.eager_load = true
    config.enable_reloading = false
    config.force_ssl = true
    config.hosts = ENV.fetch("HOSTS", "").split(",")
    config.logger = ActiveSupport::TaggedLogging.new(ActiveSupport::Logger.new($stdout))
    config.log_level = :info
    config.active_job.queue_adapter = :sidekiq
    config.active_record.dump_schema_after_migration = false
  end
end
